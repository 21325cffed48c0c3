// SPDX-License-Identifier: Apache-2.0
/** Tokens that are made and revoked by command, on a single server. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { globSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { credentials, loadPackageDefinition, Metadata, status } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { createSite, httpRequest, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { SERVER } from "../support/migration/powerdns-client.ts";
import { freePort } from "../support/ports.ts";
import { bearer, printedToken, statusAt } from "../support/tokens.ts";
import { runVerb } from "../support/verbs.ts";

const PROTO = join(import.meta.dirname, "../../docs/reference/gen/azimuth.proto");
const WRITTEN = "a-token-of-the-configuration";

async function start(t: TestContext, host: string, apiAccess: object = {}) {
  const port = await freePort();
  const site = createSite(t, {
    node: { api: `${host}:${port}`, apiAccess },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { web: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" } } } },
    zones: { "example.org": { file: "zone" }, "example.net": { file: "zone" } },
  });
  site.write("zone", zoneText(1));
  const verb = (line: string) => runVerb(site, ...line.split(" "));
  return {
    site,
    port,
    verb,
    server: await startTestDaemon(site),
    add: async (words: string) => printedToken(await verb(`token add ${words}`)),
    statusOf: (token: string, path?: string, method?: string) =>
      statusAt(port, bearer(token), path, method),
  };
}

test("a stored token alone opens an API to other machines, until it is revoked", async (t) => {
  const { site, port, verb, add, statusOf, server } = await start(t, "0.0.0.0");
  const token = await add("alice --role admin");
  const ways = () =>
    Promise.all([
      statusOf(token, "/api/v1/tokens"),
      statusAt(port, { "x-api-key": token }, `${SERVER}/zones`),
      statusAt(port, { authorization: `Basic ${btoa(`any:${token}`)}` }, "/sign-in?role=admin"),
    ]);
  assert.deepEqual(await ways(), [200, 200, 303]);
  assert.equal(await statusAt(port, {}), 401);
  assert.match((await verb("token list")).out, /^alice +admin +all +20\S+ +never$/m);
  await server.stop();
  for (const file of globSync(site.path("state/**")).filter((one) => statSync(one).isFile()))
    assert.ok(!readFileSync(file).includes(token), file);
  await startTestDaemon(site);
  assert.deepEqual(await ways(), [200, 200, 303]);
  assert.equal((await verb("token revoke alice")).out, "The token alice is revoked.\n");
  assert.deepEqual(await ways(), [401, 401, 401]);
  assert.match((await verb("undo --yes")).err, /nothing to undo/);
  assert.match((await verb("token list")).out, /There are no tokens/);
  assert.equal(await statusOf(await add("alice --role read")), 200);
  assert.equal(await statusOf(token), 401);
});

test("a token is limited to its role, its zones and its lifetime", async (t) => {
  const tokens = { ops: { role: "admin", sha256: hash("sha256", WRITTEN) } };
  const { verb, add, statusOf } = await start(t, "0.0.0.0", { tokens });
  const reader = await add("reader --role read");
  assert.equal(await statusOf(reader, "/api/v1/status"), 200);
  assert.equal(await statusOf(reader, "/api/v1/latencies", "POST"), 403);
  const operator = await add("operator --role operate");
  assert.equal(await statusOf(operator, "/api/v1/tokens/reader", "DELETE"), 403);
  const limited = await add("limited --role admin --zones example.org");
  const paths = ["zones/example.org/records", "zones/example.net/records", "tokens"];
  const statuses = await Promise.all(paths.map((one) => statusOf(limited, `/api/v1/${one}`)));
  assert.deepEqual(statuses, [200, 403, 403]);
  assert.equal(await statusOf(await add("long --role read --for 90d")), 200);
  const brief = await add("brief --role read --for 1s");
  await until("it has expired", async () => (await statusOf(brief)) === 401);
  const { out } = await verb("token list");
  assert.match(
    out,
    /^brief .* expired\nlimited +admin +example\.org .*^ops .*in node\.apiAccess/ms,
  );
  assert.equal(await statusOf(WRITTEN, "/api/v1/tokens/reader", "DELETE"), 200);

  const before = (await verb("token list")).out;
  const refusals = {
    "token add long --role read": /exists: choose another name, or revoke it first/,
    "token add ops --role read": /node\.apiAccess already has a token ops/,
    "token add a/b --role read": /name: must have at most 63/,
    "token add a --role root": /admin/,
    "token add a --role read --zones a..b": /zones/,
    "token revoke ops": /remove it there, and run `azimuth reload`/,
    "token revoke nobody": /There is no token nobody/,
  };
  for (const [line, reason] of Object.entries(refusals)) {
    const refused = await verb(line);
    assert.notEqual(refused.code, 0, line);
    assert.match(refused.err, reason);
  }
  assert.equal((await verb("token list")).out, before);
});

test("a backup keeps tokens, and neither it nor an export brings a revoked one back", async (t) => {
  const { site, verb, add, statusOf, server } = await start(t, "127.0.0.1");
  const [kept, lost] = [await add("kept --role read"), await add("lost --role admin")];
  for (const line of ["backup saved.tar.gz", "export out", "token revoke lost"])
    assert.equal((await verb(line)).code, 0, line);
  assert.doesNotMatch(readFileSync(site.path("out/azimuth.yaml"), "utf8"), /lost/);
  await server.stop();
  const restored = await verb("restore saved.tar.gz --force");
  assert.equal(restored.code, 0, restored.err);
  const statuses = async () => [await statusOf(kept), await statusOf(lost)];
  const second = await startTestDaemon(site);
  assert.deepEqual(await statuses(), [200, 401]);
  // The name is free when the store has the revocation again.
  await until("it is revoked", async () => (await verb("token add lost --role read")).code === 0);
  await second.stop();
  rmSync(site.path("state/revoked-tokens.json"));
  await startTestDaemon(site);
  assert.deepEqual(await statuses(), [200, 401]);
});

test("gRPC creates and accepts tokens, and a revocation ends an open stream", async (t) => {
  const { site, port, verb, add } = await start(t, "127.0.0.1", { loopbackRole: "none" });
  // biome-ignore lint/suspicious/noExplicitAny: made of the file at run time.
  const { azimuth } = loadPackageDefinition(loadSync(PROTO)) as any;
  const client = new azimuth.v1.Azimuth(`127.0.0.1:${port}`, credentials.createInsecure());
  t.after(() => client.close());
  const metadataOf = (token: string) => Metadata.fromHttp2Headers(bearer(token));
  const call = (method: string, token: string, request = {}) =>
    new Promise<{ code?: number; token?: string }>((resolve) =>
      client[method](request, metadataOf(token), (error: object, reply: object) =>
        resolve(error ?? reply),
      ),
    );
  const admin = await add("alice --role admin");
  const { token = "" } = await call("AddToken", admin, { name: "watcher", role: "read" });
  const seen: unknown[] = [];
  let hasEnded = false;
  const stream = client.Watch({ after: 0 }, metadataOf(token));
  stream.on("data", (one: unknown) => seen.push(one)).on("end", () => (hasEnded = true));
  await verb("drain fra --force");
  await until("the drain is seen", () => JSON.stringify(seen).includes("forced"));
  assert.equal((await call("RevokeToken", admin, { name: "watcher" })).code, undefined);
  assert.equal((await call("GetCaller", token)).code, status.UNAUTHENTICATED);
  await verb("undrain fra");
  await until("the stream has ended", () => hasEnded);
  const audit = await httpRequest("http://localhost/api/v1/audit", "GET", site.socket);
  assert.match(audit.text, /"token alice".*"addToken".*"watcher".*"revokeToken"/s);
  assert.ok(!audit.text.includes(token));
});
