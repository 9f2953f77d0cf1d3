module.exports = require('../dist/lib/publish/api/index.js')
