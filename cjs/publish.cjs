module.exports = require('../dist/lib/publisher/api/index.js')
