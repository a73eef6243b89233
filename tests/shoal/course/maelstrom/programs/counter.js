// pn-counter: each node knows the sums of all nodes, and tells them to the others.
// Wrong: "last" (the last that speaks wins), "twice" (what is heard twice counts twice).
const node = require('./node')
const how = process.argv[2]
const sums = {}
let total = 0

node.on('add', ({ delta }) => {
  total += delta
  sums[node.name] = (sums[node.name] || 0) + delta
  if (how === 'twice') for (const other of node.others) node.send(other, { type: 'more', delta })
  return {}
})
node.on('more', ({ delta }) => { total += delta })
node.on('total', body => { total = body.total })
node.on('sums', body => {
  for (const name in body.sums) if (name !== node.name) sums[name] = body.sums[name]
})
node.on('read', () => ({ value: how ? total : Object.values(sums).reduce((a, b) => a + b, 0) }))

setInterval(() => {
  if (how === 'twice') return
  const other = node.others[Math.floor(Math.random() * node.others.length)]
  if (other) node.send(other, how === 'last' ? { type: 'total', total } : { type: 'sums', sums: { [node.name]: sums[node.name] || 0 } })
}, 200)
