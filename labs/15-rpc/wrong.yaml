an overdraft:
  replace: [['message["amount"] > balance', "False"]]
  loses: [The account]
  says: without any fault
no table:
  replace: [['message["msg_id"] > number', "True"]]
  loses: [A request comes again]
  says: comes again happens again
one table for all clients:
  replace: [['message["src"]', '"all"']]
  loses: [The account]
  says: The account is wrong
the balance of today:
  replace: [["node.reply(message, **answer)", 'node.reply(message, **answer | {"balance": balance})']]
  loses: [A request comes again]
  says: the answer of the first time
errors are not kept:
  replace: [['last[message["src"]] = [message["msg_id"], answer]', 'last.update({} if "code" in answer else {message["src"]: [message["msg_id"], answer]})']]
  loses: [A request comes again]
  says: An error is an answer
only the same msg_id is a copy:
  replace: [['message["msg_id"] < number', "False"], ['message["msg_id"] > number', 'message["msg_id"] != number']]
  loses: [A late copy]
  says: an older request
the table is not saved:
  replace: [["[balance, last])", "[balance, {}])"]]
  loses: [Crashes]
  says: must outlive it
two files:
  replace:
    - ['load("account", [0, {}])', 'load("balance", 0), load("last", {})']
    - ['save("account", [balance, last])', 'save("balance", balance); save("last", last)']
  loses: [Crashes]
  says: Save all at once
