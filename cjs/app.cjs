module.exports = require('../dist/lib/library/app/index.js')
