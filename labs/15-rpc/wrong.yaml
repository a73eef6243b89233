an overdraft:
  replace: [['message["amount"] > balance', "False"]]
  loses: [The account]
  says: beyond the balance
no table:
  replace: [['message["msg_id"] > number', "True"]]
  loses: [A request comes again]
  says: does a request again
one table for all clients:
  replace: [['message["src"]', '"all"']]
  loses: [The account]
  says: exactly once
the balance of today:
  replace: [["node.reply(message, **answer)", 'node.reply(message, **answer | {"balance": balance})']]
  loses: [A request comes again]
  says: today's balance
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
  says: does not outlive
two files:
  replace:
    - ['load("account", [0, {}])', 'load("balance", 0), load("last", {})']
    - ['save("account", [balance, last])', 'save("balance", balance); save("last", last)']
  loses: [Crashes]
  says: in two steps
answers expire:
  replace:
    - ["        save(", "        node.after(30, lambda: last.pop(message[\"src\"], None))\n        save("]
  loses: [A late copy]
  says: lab replay retries
a balance is read anew:
  replace: [['message["msg_id"] > number', 'message["msg_id"] > number or message["type"] == "balance"']]
  loses: [A late copy]
  says: the answer of the first time
only the next msg_id:
  replace: [['message["msg_id"] < number', 'message["msg_id"] < number or 0 < number < message["msg_id"] - 1']]
  loses: [A request comes again]
  says: larger msg_id is a new one
the answer to balance is not saved:
  replace: [["        save(", '        message["type"] == "balance" or save(']]
  loses: [Crashes]
  says: "must be saved, too"
