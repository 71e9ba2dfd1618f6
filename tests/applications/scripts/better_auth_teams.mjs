// Better Auth: it migrates, adds the tables of two plugins later, and four users sign up and join an organization at once.
import assert from "node:assert/strict";
import { betterAuth } from "better-auth";
import { getMigrations } from "better-auth/db/migration";
import { admin, organization } from "better-auth/plugins";
import pg from "pg";

const database = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const basic = { database, baseURL: "http://127.0.0.1", secret: "pencil-and-paper".repeat(3), emailAndPassword: { enabled: true }, telemetry: { enabled: false } };
const options = { ...basic, plugins: [admin(), organization()] };
const tables = (changes) => changes.map((change) => change.table).sort();

await (await getMigrations(basic)).runMigrations();
// It finds what is missing in the catalogs.
const missing = await getMigrations(options);
assert.deepEqual([tables(missing.toBeCreated), tables(missing.toBeAdded)], [["invitation", "member", "organization"], ["session", "user"]]);
await missing.runMigrations();
const left = await getMigrations(options);
assert.deepEqual([left.toBeCreated, left.toBeAdded], [[], []]);

const { api } = betterAuth(options);
const login = (name) => ({ name, email: `${name}@example.com`, password: "pencil-and-paper" });
async function signUp(name) {
  const { headers, response } = await api.signUpEmail({ body: login(name), returnHeaders: true });
  return { id: response.user.id, headers: new Headers({ cookie: headers.get("set-cookie") }) };
}
const { id: owner, headers } = await signUp("ann");
await database.query(`UPDATE "user" SET role = 'admin' WHERE id = $1`, [owner]);
const { id: organizationId } = await api.createOrganization({ body: { name: "Shop", slug: "shop" }, headers });
const [bob, eve] = await Promise.all(
  ["bob", "eve", "joe", "kim"].map(async (name) => {
    const user = await signUp(name);
    const invitation = await api.createInvitation({ body: { email: login(name).email, role: "member", organizationId }, headers });
    await database.query(`UPDATE "user" SET "emailVerified" = true WHERE id = $1`, [user.id]);
    await api.acceptInvitation({ body: { invitationId: invitation.id }, headers: user.headers });
    return user;
  }),
);
const members = async () => (await api.getFullOrganization({ query: { organizationId }, headers })).members.map((member) => member.user.name).sort();
assert.deepEqual(await members(), ["ann", "bob", "eve", "joe", "kim"]);
await assert.rejects(signUp("bob"), /already exists/);
const found = await api.listUsers({ query: { searchField: "name", searchValue: "e", sortBy: "name", sortDirection: "desc" }, headers });
assert.deepEqual([found.total, found.users.map((user) => user.name)], [2, ["joe", "eve"]]);

assert.equal((await api.getSession({ headers: eve.headers })).session.activeOrganizationId, organizationId);
await api.banUser({ body: { userId: eve.id }, headers });
assert.equal(await api.getSession({ headers: eve.headers }), null);
await assert.rejects(api.signInEmail({ body: login("eve") }), /banned/);
await api.removeUser({ body: { userId: bob.id }, headers });
assert.deepEqual(await members(), ["ann", "eve", "joe", "kim"]);
await database.end();
console.log("checked");
