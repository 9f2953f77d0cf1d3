module.exports = require('../dist/lib/library/updater/index.js')
