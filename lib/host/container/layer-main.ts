/** Usage: `layer-main.js TREE FOLDER`. Builds the metadata layer of an image in `FOLDER/layer`. */
import { lstatSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { OtaError } from '../../core/base/errors.ts'
import {
  decodeImageMetadata,
  imageMetadataFile,
  imageRootFolder
} from '../../core/records/image/metadata.ts'
import { runHelper } from './helper.ts'
import { writeLayer } from './write-layer.ts'

await runHelper('', () => {
  const [tree = '', folder = ''] = process.argv.slice(2)
  const [metadata, files] = [join(tree, imageMetadataFile), join(tree, imageRootFolder)]
  if (!lstatSync(metadata).isFile() || !lstatSync(files).isDirectory()) {
    throw new OtaError('BAD_TREE', `${imageMetadataFile} or ${imageRootFolder} has the wrong type`)
  }
  const { entries } = decodeImageMetadata(readFileSync(metadata))
  const layer = join(folder, 'layer')
  mkdirSync(layer, { recursive: true, mode: 0o700 })
  writeLayer(entries, files, layer)
})
