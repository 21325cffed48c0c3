// SPDX-License-Identifier: Apache-2.0
/** A server with 512 MiB and large contents, and clients that read all its routes, or stall. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect } from "node:http2";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { credentials, Metadata, makeClientConstructor, status } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { until, zoneText } from "../daemon.ts";
import { everyRoute, listPaths } from "../every-route.ts";
import { isLong, rounds } from "../long.ts";
import { addressLines } from "./large-inputs.ts";
import {
  AS_INSTALLED,
  assertUnharmed,
  type LimitedServer,
  startLimitedServer,
} from "./limited-server.ts";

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

/** Only a private zone uses the first. */
const POOLS = ["hidden", "p1", "p2", "p3", "p4"];

export function makePool(id: string, count: number) {
  const network = Number(id.slice(1)) || 0;
  const rows = Array.from({ length: count }, (_, n) => [
    `e${n}`,
    { pop: n % 2 ? "fra" : "iad", v4: `10.${network}.${n >> 8}.${n & 255}` },
  ]);
  return { endpoints: Object.fromEntries(rows) };
}

interface Contents {
  /** TXT sets of 16 kB that are not ASCII. */
  readonly texts: number;
  readonly addresses: number;
  /** In each of five pools. */
  readonly endpoints: number;
}

export async function startLargeServer(t: TestContext, contents: Contents, node = {}) {
  const { texts, addresses, endpoints } = contents;
  const prepare = (sections, site) => {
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

    for (const pool of POOLS) {
      sections.pools[pool] = makePool(pool, endpoints);
      sections.policies[pool] = { map: "world", pool };
    }
    const tokens = { sweep: { role: "admin", sha256: hash("sha256", TOKEN) } };
    Object.assign(sections.node, { apiAccess: { loopbackRole: "none", tokens } }, node);
  };
  const server = await startLimitedServer(t, 512, prepare, isLong ? AS_INSTALLED : {});
  await until(
    "all zones are served",
    async () => (await server.api("GET", "/../../readyz")).status === 200,
  );
  return server;
}

/** Its body is left unread. */
export function open({ site }: LimitedServer, path: string, method = "GET") {
  const sent = request({ socketPath: site.socket, path, method, agent: false }).end();
  const response = once(sent, "response").then(([message]) => message as IncomingMessage);
  return { response, close: () => sent.on("error", () => {}).destroy() };
}

/** The same for a method of gRPC. */
export function openCall({ process }: LimitedServer, method: string, fields: object) {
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

function listRequests(zones: readonly string[], pool: string) {
  const own = { zone: zones, id: zones, pool: [pool], policy: [pool], kind: ["pools"] };
  return READINGS.flatMap((row) => {
    const hasPages = "cursor" in row.query.shape;
    const queries = ["", ...(QUERIES[row.id] ?? []), ...(hasPages ? ["limit=10000"] : [])];
    const paths = listPaths(row, row.id === "getResource" ? { ...own, id: [pool] } : own);
    return paths.flatMap((path) =>
      queries.map((query) => {
        const isPage = query.startsWith("limit") || row.id.endsWith("Records");
        return { id: row.id, method: row.method, path: `${path}?${query}`, isPage };
      }),
    );
  });
}

/** Reads every route. Returns the largest request of each route that has a large reply. */
export async function sweepRest(
  t: TestContext,
  server: LimitedServer,
  zones: readonly string[],
  pool = "p1",
) {
  const large = new Map();
  for (const { id, method, path, isPage } of listRequests(zones, pool)) {
    const size = await read(server, path, method);
    assertUnharmed(server.process.stderr(), server.cgroup);
    if (isPage) assert.ok(size <= PAGE_SIZE_MAX, `${path} has ${size} octets`);
    // Only these are built whole.
    if (size < 0) assert.ok(["exportFiles", "powerdns.search"].includes(id), `${path} is refused`);

    if (size >= 0 && size < 2 ** 20) continue;
    t.diagnostic(`${path}: ${size} octets, ${server.cgroup.usedMiB().toFixed(0)} MiB used`);
    if (size > (large.get(id)?.size ?? 0)) large.set(id, { method, path, size });
  }
  return [...large.values()];
}

/** While many clients do not read their replies, others are served. */
export async function stall(t: TestContext, server: LimitedServer, path: string, openClient) {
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

export function openGrpc(t: TestContext, { process }: LimitedServer) {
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

export async function sweepGrpc(
  t: TestContext,
  server: LimitedServer,
  zones: readonly string[],
  pool = "p1",
) {
  const call = openGrpc(t, server);
  for (const { id, params } of READINGS) {
    for (const zone of "zone" in params ? zones : [""]) {
      const { error } = await call(id, { zone, pool: "pool" in params ? pool : undefined });
      assertUnharmed(server.process.stderr(), server.cgroup);
      const expected = [status.INVALID_ARGUMENT, status.NOT_FOUND, status.ABORTED];
      if (!error || expected.includes(error.code)) continue;
      assert.match(error.details, CLEAR_REFUSAL, id);
      t.diagnostic(`${id} ${zone} over gRPC: ${error.details}`);
    }
  }
}
