module.exports = require('../dist/lib/bundle.js')
