// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { documentShapes, routes } from "../../../../src/app/api/routes.ts";
import type { Reply } from "../../../../src/runtime/http/problem.ts";
import { METRICS_MEDIA } from "../../../../src/runtime/http/route.ts";
import type { ControlView } from "../../../../src/runtime/http/view.ts";
import type { ExplainQuery } from "../../../../src/state/documents/documents.ts";
import type { ForcedRequest } from "../../../../src/steering/planning/forced-order.ts";
import { challenge, records, servicesOf, story, view } from "./sample.ts";

async function call(
  id: string,
  request: {
    readonly query?: object;
    readonly params?: Readonly<Record<string, string>>;
    readonly accept?: string;
    readonly peer?: string | null;
  } = {},
  of: ControlView = view(),
): Promise<Reply> {
  const row = routes.find((each) => each.id === id);
  assert.ok(row !== undefined, `no route ${id}`);
  return row.handle(of, {
    query: {},
    params: {},
    accept: "",
    peer: null,
    caller: "",
    role: "read",
    ...request,
  });
}

const json = (reply: Reply) => JSON.parse(reply.body) as Record<string, unknown>;

test("ids and paths are unique", () => {
  assert.equal(new Set(routes.map((row) => row.id)).size, routes.length);
  assert.equal(new Set(routes.map((row) => `${row.method} ${row.path}`)).size, routes.length);
});

test("the reply of each route matches its schema", async () => {
  const query = {
    getZone: {},
    explain: { name: "www.example.org" },
    redirect: { name: "www.example.org" },
    select: { name: "www.example.org", client: "192.0.2.1" },
    reportLoad: { endpoint: "web/fra1", load: "812" },
    putDatabase: { sha256: "0".repeat(64) },
    getLearning: { policy: "www" },
    getLatencyTargets: { policy: "www", client: "192.0.2.1" },
    reportLatencies: { client: "192.0.2.1" },
  } as Record<string, object>;
  const { name, type, ...data } = records;
  const digest = "0".repeat(64);
  const bodies: Readonly<Record<string, object>> = {
    putRecords: data,
    addRecords: data,
    removeRecords: { data: data.data },
    createZone: { zone: "example.org", records: [records] },
    putZoneSettings: { settings: { allowTransfer: ["any", { key: "k" }] } },
    editZoneSettings: { unset: ["notify"] },
    importRecords: { text: "www 60 A 192.0.2.1" },
    changeRecords: { changes: [records] },
    addServer: { address: "192.0.2.54:5301" },
    putFile: { size: 3, offset: 0, data: "YWJj" },
    createRevision: { files: [{ path: "azimuth.yaml", digest }] },
    previewRevision: { files: [{ path: "azimuth.yaml", digest }] },
    rollBack: {},
    relearn: { pop: "fra" },
    promoteRollout: { percent: 30 },
    reportLoad: { latencies: { at: 1, ms: { "192.0.2.0/24": 12.5 } } },
    reportLatencies: { latencies: [{ pop: "fra", ms: 12.5 }] },
    reportAnycast: { announced: true, reason: "", trouble: "" },
  };
  const ofChallenge = { fqdn: challenge.name, value: challenge.value };
  const sampled = servicesOf(view());
  for (const row of routes.filter(({ service }) => service === null || service in sampled)) {
    const ofFleet = { server: "ns4", revision: "latest", digest, database: "city" };
    const params = { zone: "example.org", policy: "www", name, type, ...ofFleet };
    const forces = row.path.startsWith("/api/v1/forced/") ? { subject: "fra" } : {};
    const request = {
      query: query[row.id] ?? forces,
      params,
      accept: "",
      peer: null,
      ...(row.body === null ? {} : { body: bodies[row.id] ?? ofChallenge }),
    };
    const reply = await row.handle(view(), { ...request, caller: "", role: "read" });
    const promised = row.replies.find((each) => each.status === reply.status);
    assert.ok(promised !== undefined, `${row.id} sent ${reply.status}`);
    if (typeof promised.body === "string") {
      assert.equal(reply.media, promised.body);
      continue;
    }
    const document: unknown = JSON.parse(reply.body);
    const rows = "list" in promised.body ? (document as unknown[]) : [document];
    const shape = documentShapes["list" in promised.body ? promised.body.list : promised.body.one]!;
    for (const each of rows) shape.parse(each);
  }
});

test("select returns endpoints, or the reason why there are none", async () => {
  const ask = (name: string) => call("select", { query: { name, client: "192.0.2.1" } });
  assert.equal((await ask("www.example.org")).status, 200);
  assert.match((await ask("plain.example")).body, /not steered/);
  assert.match((await ask("empty.example")).body, /no endpoint for 192\.0\.2\.1/);
  assert.equal(
    (await call("select", { query: { name: "www.example.org", client: "x" } })).status,
    400,
  );
});

test("metrics have the media type that scrapers ask for", async () => {
  const reply = await call("getMetrics");
  assert.equal(reply.media, METRICS_MEDIA);
  assert.match([...reply.pieces].join(""), /^up 1$/m);
});

test("health and readiness give 200 or 503, as JSON or as text", async () => {
  const bad = view({ ready: () => ({ ok: false, reasons: ["no table", "udp-0 lags"] }) });
  assert.equal((await call("getReadiness")).status, 200);
  const refused = await call("getReadiness", {}, bad);
  assert.equal(refused.status, 503);
  assert.deepEqual(json(refused), { ok: false, reasons: ["no table", "udp-0 lags"] });

  const text = await call("getReadiness", { accept: "text/plain" }, bad);
  assert.deepEqual([text.status, text.body], [503, "no table\nudp-0 lags\n"]);
  assert.equal((await call("getHealth", { accept: "text/plain" }, bad)).body, "ok\n");
  const both = await call("getHealth", { accept: "application/json, text/plain;q=0.5" });
  assert.deepEqual(json(both), { ok: true, reasons: [] });
});

test("a zone is found in any spelling of its name", async () => {
  for (const zone of ["example.org", "example.org.", "EXAMPLE.org", "ex\\097mple.org"]) {
    assert.equal(json(await call("getZone", { params: { zone } }))["serial"], 2026112203, zone);
  }
  assert.equal((await call("getZone", { params: { zone: "example.com" } })).status, 404);
  assert.equal((await call("getZone", { params: { zone: "a..b" } })).status, 400);
});

test("the limit parameter of transitions must be within bounds", async () => {
  const sent = async (query: object) => call("listTransitions", { query });
  assert.equal((JSON.parse((await sent({ limit: "2" })).body) as unknown[]).length, 2);
  for (const limit of ["0", "4097", "x", "1.5"]) {
    assert.equal((await sent({ limit })).status, 400, limit);
  }
});

test("an explanation gets the query with its defaults", async () => {
  let asked: ExplainQuery | null = null;
  const spy = view({
    explain: (query) => {
      asked = query;
      return story;
    },
  });
  await call("explain", { query: { name: "www.example.org", subnet: "192.0.2.0/24" } }, spy);
  assert.deepEqual(asked, {
    name: "www.example.org",
    type: "A",
    client: "127.0.0.1",
    subnet: "192.0.2.0/24",
    transport: "udp",
  });
});

test("a bad query is refused with a reason for each parameter", async () => {
  const query = {
    name: "a..b",
    type: "NONSENSE",
    client: "010.0.0.1",
    subnet: "192.0.2.1/24",
    transport: "doh",
  };
  const reply = await call("explain", { query });
  assert.equal(reply.status, 400);
  const reasons = json(reply)["reasons"] as string[];
  assert.deepEqual(
    reasons.map((reason) => reason.split(":")[0]),
    ["name", "type", "client", "subnet", "transport"],
  );
  const errors = json(reply)["errors"] as { field: string }[];
  assert.deepEqual(
    errors.map(({ field }) => field),
    ["name", "type", "client", "subnet", "transport"],
  );
  assert.equal((await call("explain", { query: {} })).status, 400);
  assert.equal((await call("explain", { query: { name: ["a", "b"] } })).status, 400);
  const unknown = await call("listForced", { query: { limit: "1" } });
  assert.deepEqual(json(unknown)["errors"], [
    { field: "limit", detail: "there is no such parameter" },
  ]);
  assert.equal(unknown.status, 400);
  const refused = await call("explain", { query: { name: "refused.example" } });
  assert.deepEqual([refused.status, json(refused)["detail"]], [400, "no table is in force"]);
});

test("a refused reload returns the reason", async () => {
  const bad = view({ reload: async () => ({ ok: false, reasons: ["azimuth.yaml:1:1 error"] }) });
  const reply = await call("reload", {}, bad);
  assert.equal(reply.status, 422);
  assert.deepEqual(json(reply)["reasons"], ["azimuth.yaml:1:1 error"]);
});

test("a request to force a state is passed on complete, with its author", async () => {
  const asked: ForcedRequest[] = [];
  const spy = view({
    force: (wish) => {
      asked.push(wish);
      return view().force(wish);
    },
  });
  const query = { subject: "fra", for: "1h30m", reason: "disk", author: "ops", force: "true" };
  assert.equal((await call("drain", { query }, spy)).status, 200);
  assert.deepEqual(asked, [
    {
      action: "drain",
      subject: "fra",
      forMs: 5_400_000,
      reason: "disk",
      author: "ops",
      force: true,
      dryRun: false,
    },
  ]);
  const authorOf = async (author: object, peer: string | null) => {
    await call("forceUp", { query: { subject: "fra", ...author }, peer }, spy);
    return asked.at(-1)!.author;
  };
  assert.equal(await authorOf({}, "127.0.0.1"), "127.0.0.1");
  assert.equal(await authorOf({ author: "ops" }, "127.0.0.1"), "ops (127.0.0.1)");
  assert.equal(await authorOf({}, null), "an unnamed user");
});

test("a malformed force request gives 400, an unknown name 404, and a refusal 422", async () => {
  for (const query of [
    {},
    { subject: "a b" },
    { subject: "fra", for: "2" },
    { subject: "fra", reason: "a\nb" },
    { subject: "fra", reason: "x".repeat(201) },
    { subject: "fra", author: "\u001b[2J" },
    { subject: "fra", dryRun: "yes" },
  ]) {
    assert.equal((await call("drain", { query })).status, 400, JSON.stringify(query));
  }
  // An end has no duration.
  assert.equal((await call("undrain", { query: { subject: "fra", for: "2h" } })).status, 400);
  assert.equal((await call("drain", { query: { subject: "nowhere" } })).status, 404);
  const refusing = view({ force: () => ({ refusal: "no", reasons: ["r"], unknown: false }) });
  const refused = await call("drain", { query: { subject: "fra" } }, refusing);
  assert.deepEqual([refused.status, json(refused)["detail"]], [422, "no."]);
  assert.deepEqual(json(refused)["reasons"], ["r"]);
});

test("the caller learns which operations its role and its rights allow", async () => {
  const of = async (request: object) => JSON.parse((await call("getCaller", request)).body);
  const some = ["getStatus", "listZones", "drain", "putRecords", "stop"];
  const allowed = ({ operations }) => some.filter((id) => operations.includes(id));
  const reader = await of({ role: "read" });
  assert.deepEqual([reader.server, reader.isLimited], ["ns1", false]);
  assert.deepEqual(allowed(reader), ["getStatus", "listZones"]);
  assert.deepEqual(allowed(await of({ role: "admin" })), some);
  const limited = await of({ role: "operate", rights: [{ zones: ["example.org"] }] });
  assert.deepEqual([limited.isLimited, allowed(limited)], [true, ["listZones", "putRecords"]]);
  const follower = view({ follows: () => ["ns2", "ns3"] });
  const there = JSON.parse((await call("getCaller", { role: "admin" }, follower)).body);
  assert.deepEqual([reader.follows, there.follows], [[], ["ns2", "ns3"]]);
  assert.deepEqual(allowed(there), ["getStatus", "listZones", "drain", "stop"]);
});
