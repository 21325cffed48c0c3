// SPDX-License-Identifier: Apache-2.0
/** A server with 512 MiB has large zones, and every route is read, also by clients that stall. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:http2";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { credentials, Metadata, makeClientConstructor, status } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { until, zoneText } from "../../support/daemon.ts";
import { everyRoute, listPaths } from "../../support/every-route.ts";
import { isLong, rounds } from "../../support/long.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import { addressLines } from "../../support/memory/large-inputs.ts";
import {
  assertUnharmed,
  keepAsking,
  type LimitedServer,
  startLimitedServer,
} from "../../support/memory/limited-server.ts";
import { runVerb } from "../../support/verbs.ts";

const skip = lacksCgroups();
const PROTO = join(import.meta.dirname, "../../../docs/reference/gen/azimuth.proto");
const CLEAR_REFUSAL = /it needs .*MiB of memory.* 512 MiB/;
const PAGE_SIZE_MAX = 4 * 2 ** 20;
const STALLED = rounds(4, 40);
const TOKEN = "azimuth_for-the-sweep";

const SERVICE = loadSync(PROTO)["azimuth.v1.Azimuth"];
const READINGS = everyRoute.filter(({ method, id }) => method === "GET" || id === "exportFiles");
/** Queries beside the empty one, and the one with the highest limit. */
const QUERIES = {
  listEndpoints: ["history=true"],
  searchRecords: ["limit=1000"],
  "powerdns.search": ["q=*&max=10000"],
};

interface Contents {
  /** TXT sets of 16 kB that are not ASCII. */
  readonly texts: number;
  readonly addresses: number;
  /** In each of five pools. */
  readonly endpoints: number;
}

async function start(t: TestContext, { texts, addresses, endpoints }: Contents) {
  const server = await startLimitedServer(t, 512, (sections, site) => {
    const data = `"${"ü".repeat(125)}" `.repeat(64);
    const lines = Array.from({ length: texts }, (_, i) => `t${i} TXT ${data}`);
    site.write("texts.zone", zoneText(1, lines.join("\n")));
    site.write("addresses.zone", zoneText(1, addressLines(addresses)));
    sections.zones["texts.example"] = { file: "texts.zone" };
    sections.zones["addresses.example"] = {
      file: "addresses.zone",
      allowQuery: ["127.0.0.0/8"],
      steer: { www: "hidden" },
    };

    for (const [i, pool] of ["hidden", "p1", "p2", "p3", "p4"].entries()) {
      const rows = Array.from({ length: endpoints }, (_, n) => [
        `e${n}`,
        { pop: n % 2 ? "fra" : "iad", v4: `10.${i}.${n >> 8}.${n & 255}` },
      ]);
      sections.pools[pool] = { endpoints: Object.fromEntries(rows) };
      sections.policies[pool] = { map: "world", pool };
    }
    const tokens = { sweep: { role: "admin", sha256: hash("sha256", TOKEN) } };
    Object.assign(sections.node, { apiAccess: { loopbackRole: "none", tokens } });
  });
  await until(
    "all zones are served",
    async () => (await server.api("GET", "/../../readyz")).status === 200,
  );
  return server;
}

/** Its body is left unread. */
function open({ site }: LimitedServer, path: string, method = "GET") {
  const sent = request({ socketPath: site.socket, path, method, agent: false }).end();
  const response = once(sent, "response").then(([message]) => message as IncomingMessage);
  return { response, close: () => sent.on("error", () => {}).destroy() };
}

/** The same for a method of gRPC. */
function openCall({ process }: LimitedServer, method: string, fields: object) {
  const { path, requestSerialize } = SERVICE[method];
  const message = requestSerialize(fields);
  const session = connect(process.url).on("error", () => {});
  const headers = { "content-type": "application/grpc", authorization: `Bearer ${TOKEN}` };
  const stream = session.request({ ":method": "POST", ":path": path, ...headers });
  stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]));
  return {
    response: once(
      stream.on("error", () => {}),
      "response",
    ),
    close: () => session.destroy(),
  };
}

/** Returns the size of the reply. Of an error, the text is checked. */
async function read(server: LimitedServer, path: string, method = "GET"): Promise<number> {
  const response = await open(server, path, method).response;
  if (response.statusCode < 400) return response.reduce((size, chunk) => size + chunk.length, 0);

  const text = Buffer.concat(await response.toArray()).toString();
  if (response.statusCode === 413) assert.match(text, CLEAR_REFUSAL, path);
  else assert.ok(response.statusCode < 500, `${path}: ${text}`);
  return response.statusCode === 413 ? -1 : 0;
}

function listRequests(zones: readonly string[]) {
  const own = { zone: zones, id: zones, pool: ["p1"], policy: ["p1"], kind: ["pools"] };
  return READINGS.flatMap((row) => {
    const hasPages = "cursor" in row.query.shape;
    const queries = ["", ...(QUERIES[row.id] ?? []), ...(hasPages ? ["limit=10000"] : [])];
    const paths = listPaths(row, row.id === "getResource" ? { ...own, id: ["p1"] } : own);
    return paths.flatMap((path) =>
      queries.map((query) => {
        const isPage = query.startsWith("limit") || row.id.endsWith("Records");
        return { id: row.id, method: row.method, path: `${path}?${query}`, isPage };
      }),
    );
  });
}

/** Reads every route, and returns the requests with large replies. */
async function sweepRest(t: TestContext, server: LimitedServer, zones: readonly string[]) {
  const large = [];
  for (const { id, method, path, isPage } of listRequests(zones)) {
    const size = await read(server, path, method);
    assertUnharmed(server.process.stderr(), server.cgroup);
    if (isPage) assert.ok(size <= PAGE_SIZE_MAX, `${path} has ${size} octets`);
    // Only these are built whole.
    if (size < 0) assert.ok(["exportFiles", "powerdns.search"].includes(id), `${path} is refused`);

    if (size >= 0 && size < 2 ** 20) continue;
    t.diagnostic(`${path}: ${size} octets, ${server.cgroup.usedMiB().toFixed(0)} MiB used`);
    if (size > 0) large.push({ method, path });
  }
  return large;
}

/** While many clients do not read their replies, others are served. */
async function stall(t: TestContext, server: LimitedServer, path: string, openClient) {
  const clients = Array.from({ length: STALLED }, openClient);
  let begun = 0;
  for (const { response } of clients)
    response.then(
      () => (begun += 1),
      () => {},
    );

  // The count has come to rest when a few other requests have not changed it.
  for (let before = -1; begun === 0 || begun > before; ) {
    before = begun;
    for (let i = 0; i < 5; i += 1) assert.ok((await read(server, "/api/v1/status")) > 0);
  }
  assert.ok((await read(server, "/api/v1/zones/example.org/file")) > 0);
  t.diagnostic(`${path}: ${begun} stalled, ${server.cgroup.usedMiB().toFixed(0)} MiB used`);
  for (const { close } of clients) close();
  assertUnharmed(server.process.stderr(), server.cgroup);
}

function openGrpc(t: TestContext, { process }: LimitedServer) {
  const Client = makeClientConstructor(SERVICE, "Azimuth");
  const client = new Client(new URL(process.url).host, credentials.createInsecure(), {
    "grpc.max_receive_message_length": -1,
  });
  t.after(() => client.close());
  const metadata = new Metadata();
  metadata.set("authorization", `Bearer ${TOKEN}`);
  return (id: string, fields = {}) =>
    new Promise(
      (resolve) =>
        client[id]?.(fields, metadata, (error, message) => resolve({ error, message })) ??
        resolve({}),
    );
}

async function sweepGrpc(t: TestContext, server: LimitedServer, zones: readonly string[]) {
  const call = openGrpc(t, server);
  for (const { id, params } of READINGS) {
    for (const zone of "zone" in params ? zones : [""]) {
      const { error } = await call(id, { zone, pool: "pool" in params ? "p1" : undefined });
      assertUnharmed(server.process.stderr(), server.cgroup);
      const expected = [status.INVALID_ARGUMENT, status.NOT_FOUND, status.ABORTED];
      if (!error || expected.includes(error.code)) continue;
      assert.match(error.details, CLEAR_REFUSAL, id);
      t.diagnostic(`${id} ${zone} over gRPC: ${error.details}`);
    }
  }
}

async function sweep(t: TestContext, server: LimitedServer, zones: readonly string[]) {
  const countLost = isLong ? await keepAsking(server) : async () => 0;
  const large = await sweepRest(t, server, zones);
  const stalling = isLong ? large : large.filter(({ path }) => path.includes("/file"));
  assert.ok(stalling.length > 0);
  for (const { path, method } of stalling)
    await stall(t, server, path, () => open(server, path, method));
  await sweepGrpc(t, server, zones);
  assert.equal(await countLost(), 0);
}

test("large zones are read whole, in pages or streams", { skip }, async (t) => {
  const contents = isLong
    ? { texts: 1000, addresses: 240_000, endpoints: 200 }
    : { texts: 70, addresses: 1000, endpoints: 200 };
  const server = await start(t, contents);
  await sweep(t, server, isLong ? ["texts.example", "addresses.example"] : ["texts.example"]);
  for (const method of isLong ? ["GetZoneFile", "ListRecords"] : []) {
    const zone = method === "GetZoneFile" ? "addresses.example" : "texts.example";
    await stall(t, server, method, () => openCall(server, method, { zone }));
  }

  await t.test("commands follow the pages", async () => {
    for (const options of [[], ["--find", "t"]]) {
      const { out, err } = await runVerb(
        server.site,
        "record",
        "list",
        "texts.example",
        ...options,
      );
      const names = out.match(/^t\d+\./gm) ?? [];
      assert.deepEqual([names.length, new Set(names).size], [contents.texts, contents.texts], err);
    }
  });

  await t.test("gRPC has what REST streams", async () => {
    const call = openGrpc(t, server);
    const ids = (endpoints) => endpoints.map(({ endpoint }) => endpoint);
    const { body } = await server.api("GET", "/endpoints");
    assert.equal(body.length, 5 * contents.endpoints + 2);
    assert.deepEqual(ids((await call("listEndpoints")).message.items), ids(body));

    const { text } = await server.api("GET", "/zones/addresses.example/file");
    assert.equal((await call("getZoneFile", { zone: "addresses.example" })).message.text, text);
  });
  assertUnharmed(server.process.stderr(), server.cgroup);
});
