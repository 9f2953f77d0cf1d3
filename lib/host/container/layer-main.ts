/** Usage: `layer-main.js TREE FOLDER`. Builds the metadata layer of an image in `FOLDER/upper`. */
import { lstatSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { OtaError } from '../../base/errors.ts'
import {
  decodeImageMetadata,
  imageMetadataFile,
  imageRootFolder
} from '../../records/image/metadata.ts'
import { applyMetadata } from './apply-metadata.ts'
import { runHelper } from './helper.ts'
import { mountOverlay } from './overlay.ts'

await runHelper('', () => {
  const [tree = '', folder = ''] = process.argv.slice(2)
  const [metadata, files] = [join(tree, imageMetadataFile), join(tree, imageRootFolder)]
  if (!lstatSync(metadata).isFile() || !lstatSync(files).isDirectory()) {
    throw new OtaError('BAD_TREE', `${imageMetadataFile} or ${imageRootFolder} has the wrong type`)
  }
  const { entries } = decodeImageMetadata(readFileSync(metadata))
  process.chdir(mountOverlay(folder, [files], join(folder, 'root')))
  applyMetadata(entries)
})
