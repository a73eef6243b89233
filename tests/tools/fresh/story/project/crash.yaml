title: The database has the user's notes and a new one after a crash
compose: ./compose.yaml
nodes: 1
timeline:
  - {at: 0s, do: exec, container: db, command: [psql, -U, postgres, -c, "INSERT INTO notes VALUES ('crash')"], blocks: true}
  - {at: 1s, do: kill, container: db, for: 1s}
  - at: 3s
    do: exec
    container: db
    command: [bash, -c, "[[ $(psql -U postgres -Atc 'SELECT note FROM notes ORDER BY note') == crash?monday* ]]"]
    within: 60s
