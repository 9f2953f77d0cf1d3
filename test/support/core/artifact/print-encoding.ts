import { encodeCorpus } from './encoder-corpus.ts'

/** Prints this Node version's encoding of the corpus, in the format of `fixtures/encoder`. */
process.stdout.write(`${JSON.stringify(await encodeCorpus(), null, 2)}\n`)
