// For test_languages.py: shows its random numbers and clocks, and saves between its messages.
const node = require('./node.js')
const begun = Date.now()

// Adds the bits of a function's results for many random numbers.
function checksum (of) {
  const results = Float64Array.from({ length: 5000 }, () => of(Math.random()))
  return new Uint32Array(results.buffer).reduce((sum, bits) => sum + bits)
}

node.on('init', () => {
  node.send('c1', 'drawn', {
    values: [Math.random(), require('crypto').randomBytes(8).toString('hex')],
    arithmetic: checksum(x => 0.15 + 0.3 * x),
    functions: checksum(x => Math.exp(x) + Math.log(x) + Math.sin(x) + Math.pow(x, 1.7))
  })
  node.save('count', node.load('count', 0) + 1)
  setTimeout(() => {
    node.send('c1', 'clock', { begun, now: Date.now() })
    node.save('count', node.load('count', 0) + 1)
  }, 250)
})
node.on('echo', message => node.reply(message, { echo: message.echo }))
