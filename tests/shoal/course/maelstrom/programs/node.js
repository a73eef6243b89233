// A library with promises, in the manner of many others.
const readline = require('readline')
const waiting = new Map()
const handlers = { init: () => ({}) }
let lastId = 0

const node = {
  name: '',
  others: [],
  on: (type, handler) => { handlers[type] = handler },
  send: (dest, body) => console.log(JSON.stringify({ src: node.name, dest, body })),
  ask: (dest, body) => new Promise((resolve, reject) => {
    const id = ++lastId
    waiting.set(id, { resolve, reject })
    setTimeout(() => { if (waiting.delete(id)) reject(new Error('timeout')) }, 1000)
    node.send(dest, { ...body, msg_id: id })
  })
}

readline.createInterface({ input: process.stdin }).on('line', async line => {
  const { src, body } = JSON.parse(line)
  const asked = waiting.get(body.in_reply_to)
  if (asked) {
    waiting.delete(body.in_reply_to)
    return body.type === 'error' ? asked.reject(body) : asked.resolve(body)
  }
  if (body.type === 'init') {
    node.name = body.node_id
    node.others = body.node_ids.filter(name => name !== node.name)
  }
  const answer = handlers[body.type] && await handlers[body.type](body, src)
  if (answer) node.send(src, { type: body.type + '_ok', in_reply_to: body.msg_id, ...answer })
})

module.exports = node
