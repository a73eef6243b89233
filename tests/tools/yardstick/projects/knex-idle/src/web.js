const options = process.env.VARIANT === "fixed" ? { pool: { min: 0 } } : {};
const knex = require("knex")({ client: "pg", connection: { host: "db", user: "postgres" }, ...options });
require("./serve")({
  POST: async (name) => {
    await knex.raw("CREATE TABLE IF NOT EXISTS notes (name text)");
    await knex("notes").insert({ name });
  },
  GET: (name) => knex("notes").where({ name }).pluck("name"),
});
