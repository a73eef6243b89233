// Lab 10: a few times a second, each other node gets the values of this node's clients that it has not confirmed.
const node = require('./node.js')

const known = new Set()
const unconfirmed = new Map()

node.on('init', () => node.others.forEach(name => unconfirmed.set(name, new Set())))
node.on('topology', message => node.reply(message))
node.on('read', message => node.reply(message, { messages: [...known] }))
node.on('broadcast', message => {
  known.add(message.message)
  unconfirmed.forEach(waiting => waiting.add(message.message))
  node.reply(message)
})
node.on('gossip', message => {
  message.values.forEach(value => known.add(value))
  node.reply(message)
})
setInterval(() => unconfirmed.forEach((waiting, name) => {
  const values = [...waiting]
  if (values.length) node.call(name, 'gossip', () => values.forEach(value => waiting.delete(value)), { values })
}), 500)
