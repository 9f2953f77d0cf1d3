module.exports = require('../dist/lib/library/updater/bundle.js')
