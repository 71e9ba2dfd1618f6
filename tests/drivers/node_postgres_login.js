// Logs in with node-postgres and these settings (JSON). Prints the role and the mechanism of SCRAM, or the error.
const { Client } = require("pg");

async function main() {
  const client = new Client({ ...JSON.parse(process.argv[2]), enableChannelBinding: true });
  let mechanism = "none";
  // The types do not have the state of the login.
  const inside = /** @type {any} */ (client);
  inside.connection.on("authenticationSASLContinue", () => (mechanism = inside.saslSession.mechanism));
  try {
    await client.connect();
    console.log((await client.query("SELECT current_user")).rows[0].current_user, mechanism);
  } catch (error) {
    console.log(error.message);
  } finally {
    await client.end();
  }
}

main();
