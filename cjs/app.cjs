module.exports = require('../dist/lib/app/index.js')
