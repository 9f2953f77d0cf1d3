// @ts-ignore Node can require an ES module, which TypeScript's `node16` setting does not know.
export * from '../dist/lib/library/app/index.js'
