// For test_languages.py: shows its random numbers and clocks, and saves between its messages.
const node = require('./node.js')
const begun = Date.now()

node.on('init', () => {
  node.send('c1', 'drawn', { values: [Math.random(), require('crypto').randomBytes(8).toString('hex')] })
  node.save('count', node.load('count', 0) + 1)
  setTimeout(() => {
    node.send('c1', 'clock', { begun, now: Date.now() })
    node.save('count', node.load('count', 0) + 1)
  }, 250)
})
node.on('echo', message => node.reply(message, { echo: message.echo }))
