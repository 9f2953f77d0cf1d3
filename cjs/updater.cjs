module.exports = require('../dist/lib/updater/index.js')
