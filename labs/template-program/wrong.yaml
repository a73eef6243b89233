tells nobody:
  replace: [["node.every(1, tell)", ""]]
  loses: [One number]
  says: know the largest number
tells only once:
  replace: [["node.every(1, tell)", ""], ["    news(message)\n", "    news(message)\n    tell()\n"]]
  loses: [All agree]
  says: is not sent again
