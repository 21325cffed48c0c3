// SPDX-License-Identifier: Apache-2.0
/** The API over gRPC: grpc-js with the published azimuth.proto, and grpcurl without any file. */
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import {
  credentials,
  loadPackageDefinition,
  Metadata,
  makeClientConstructor,
  type ServiceError,
} from "@grpc/grpc-js";
import { loadFileDescriptorSetFromBuffer, loadSync } from "@grpc/proto-loader";
import { service as health } from "grpc-health-check";
import protobuf from "protobufjs";
import { newAuthority, skipTls } from "../support/certificates.ts";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { longTest } from "../support/long.ts";

const PROTO = join(import.meta.dirname, "../../docs/reference/gen/azimuth.proto");
const skipGrpcurl =
  spawnSync("grpcurl", ["--version"]).error === undefined
    ? false
    : "needs grpcurl (go install github.com/fullstorydev/grpcurl/cmd/grpcurl@latest)";
const hash = (token: string): string => createHash("sha256").update(token).digest("hex");

interface Answer {
  readonly code: number;
  readonly details: string;
  // biome-ignore lint/suspicious/noExplicitAny: a test says itself what it expects.
  readonly message: any;
}

type Ask = (method: string, request?: object, token?: string) => Promise<Answer>;

/** The library sends an address as the TLS server name, which Node.js refuses from version 25 on. */
const BY_NAME = { "grpc.ssl_target_name_override": "localhost" };

// biome-ignore lint/suspicious/noExplicitAny: made of the file at run time.
function openClient(t: TestContext, address: string, how = credentials.createInsecure()): any {
  const options = { longs: Number, defaults: true };
  // biome-ignore lint/suspicious/noExplicitAny: as above.
  const { azimuth } = loadPackageDefinition(loadSync(PROTO, options)) as any;
  const client = new azimuth.v1.Azimuth(address, how, BY_NAME);
  t.after(() => client.close());
  return client;
}

function clientOf(t: TestContext, address: string, ca: string | null): Ask {
  const how = ca === null ? credentials.createInsecure() : credentials.createSsl(readFileSync(ca));
  const client = openClient(t, address, how);
  return (method, request = {}, token = "") =>
    new Promise((resolve) => {
      const metadata = new Metadata();
      if (token !== "") metadata.set("authorization", `Bearer ${token}`);
      client[method](request, metadata, (error: ServiceError | null, message: unknown) => {
        resolve({ code: error?.code ?? 0, details: error?.details ?? "", message });
      });
    });
}

async function start(t: TestContext, node: object = {}) {
  const site = createSite(t, { node, zones: { "example.org": { file: "org" } } });
  site.write("org", zoneText(7, "a A 192.0.2.10"));
  const server = await startTestDaemon(site);
  const url = new URL(server.daemon.api.find((one) => one.startsWith("http"))!);
  return { site, server, address: `127.0.0.1:${url.port}` };
}

test("on loopback, gRPC works on the REST port without a password", async (t) => {
  const { site, server, address } = await start(t);
  const ask = clientOf(t, address, null);
  const status = await ask("getStatus");
  const { body } = await server.api("/api/v1/status");
  assert.deepEqual([status.code, status.details], [0, ""]);
  assert.deepEqual(
    [status.message.name, status.message.pid, status.message.threads.length, status.message.live],
    [body.name, body.pid, body.threads.length, { ok: true, reasons: [], warnings: [] }],
  );
  const zones = await ask("listZones");
  assert.deepEqual(
    zones.message.items.map((one: { zone: string; serial: number }) => [one.zone, one.serial]),
    [["example.org.", 7]],
  );
  assert.match((await ask("getZoneFile", { zone: "example.org" })).message.text, /192\.0\.2\.10/);

  const value = "x".repeat(43);
  const added = await ask("presentChallenge", { fqdn: "_acme-challenge.example.org", value });
  assert.equal(added.message.zone, "example.org.", added.details);
  const wrong = await ask("presentChallenge", { fqdn: "example.org", value: "short" });
  assert.deepEqual([wrong.code, /value: is not the value/.test(wrong.details)], [3, true]);
  assert.equal((await ask("getZone", { zone: "other.example" })).code, 5);
  assert.equal((await ask("stop")).code, 7, "the role is that of REST");
  const audit = await ask("listAudit", { limit: 1 });
  assert.deepEqual(audit.message.items[0].operation, "presentChallenge");
  assert.equal(audit.message.items[0].parameters.value, "short");

  const text = "b: {type: A, value: 192.0.2.1}\nc: {type: URLFWD, value: x}\n";
  for (const method of ["createZone", "importRecords"]) {
    const request = {
      zone: "new.example",
      text,
      nameservers: ["ns.example.org"],
      acceptDifferences: true,
    };
    const { message, details } = await ask(method, request);
    const { format, notes } = message?.imported ?? assert.fail(details);
    assert.deepEqual([format, notes[0].records], ["octoDNS", ["c URLFWD x"]]);
  }
  await ask("deleteZone", { zone: "new.example" });

  // Clients of proto3 leave out zeros and empty lists.
  const change = (...changes: readonly object[]) =>
    ask("changeRecords", { zone: "example.org", changes });
  const alias = { name: "a.example.org", type: "CNAME", data: ["ns1.example.org"] };
  assert.equal((await change({ name: "a.example.org", type: "A" }, alias)).details, "");
  const { body: sets } = await server.api("/api/v1/zones/example.org/records?name=a.example.org");
  assert.deepEqual(sets, [
    { name: "a.example.org.", type: "CNAME", ttl: 0, data: ["ns1.example.org."] },
  ]);
  assert.equal((await change({ name: "a.example.org", type: "CNAME" })).details, "");
  assert.equal((await change(...Array(40_000).fill({}))).code, 8);
  assert.match((await ask("getRevision")).details, /revision: is missing/);

  await t.test("reflection describes each service that it lists", async () => {
    const same = (octets: Buffer): Buffer => octets;
    const path = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";
    const stream = openClient(t, address).makeBidiStreamRequest(path, same, same);
    const question = async (field: number, text: string): Promise<Buffer> => {
      stream.write(Buffer.from([field * 8 + 2, text.length, ...Buffer.from(text)]));
      return (await once(stream, "data"))[0];
    };
    const names = `${await question(7, "")}`.match(/[a-z][\w.]+\.[A-Z]\w+/g)!;
    assert.deepEqual(names, ["azimuth.v1.Azimuth", "grpc.health.v1.Health"]);
    for (const name of names) {
      // The field of the response with the files has the shape of a FileDescriptorSet.
      const reader = protobuf.Reader.create(await question(4, name));
      while (reader.uint32() >> 3 !== 4) reader.bytes();
      const described = loadFileDescriptorSetFromBuffer(Buffer.from(reader.bytes()));
      assert.ok("Watch" in described[name]!, name);
    }
    stream.end();
    assert.equal((await once(stream, "status"))[0].code, 0);
  });

  // Changes of state as a stream: from now on, and those that were missed.
  const watch = (request: object): readonly { readonly to: string }[] => {
    const seen: { readonly to: string }[] = [];
    const stream = openClient(t, address).watch(request);
    stream.on("data", (one: { readonly to: string }) => void seen.push(one));
    stream.on("error", () => {});
    return seen;
  };
  const { body: known } = await server.api("/api/v1/transitions");
  const [all, fresh] = [watch({ after: 0 }), watch({})];
  await until("the earlier ones have come", async () => all.length === known.length);
  assert.deepEqual(all, known);
  // Nothing tells when the stream without earlier changes has reached the server.
  let serial = 20;
  await until("a new one has come", async () => {
    site.replace("org", zoneText(serial++, "a A 192.0.2.11"));
    await ask("reloadZone", { zone: "example.org" });
    return all.length > known.length && fresh.length > 0;
  });
  assert.ok(Number(/^loaded (\d+)$/.exec(fresh[0]!.to)![1]) >= 20);
});

test("on other addresses gRPC works over TLS with a token", async (t) => {
  const tokens = { grafana: { role: "read", sha256: hash("secret") } };
  const { site, address } = await start(t, {
    api: "*:0",
    apiAccess: { tokens, withoutToken: "metrics" },
  });
  const ask = clientOf(t, address, site.path("state/api.crt"));
  assert.equal((await ask("getStatus")).code, 16);
  assert.equal((await ask("getStatus", {}, "wrong")).code, 16);
  const { name, role } = (await ask("getCaller", {}, "secret")).message;
  assert.deepEqual([name, role], ["token grafana", "read"]);
  const refused = await ask("reload", {}, "secret");
  assert.equal(refused.code, 7);
  assert.match(refused.details, /needs the role operate/);
  const large = { fqdn: "a".repeat(2_000_000), value: "" };
  assert.equal((await ask("presentChallenge", large, "secret")).code, 7, "refused unread");

  const Health = makeClientConstructor(health, "Health");
  const trust = credentials.createSsl(readFileSync(site.path("state/api.crt")));
  const balancer = new Health(address, trust, BY_NAME);
  t.after(() => balancer.close());
  const checked = await promisify(balancer["Check"]!.bind(balancer))({ service: "" });
  assert.deepEqual(checked, { status: "SERVING" });
  for (const [service, status] of [
    ["", "SERVING"],
    ["other", "SERVICE_UNKNOWN"],
  ]) {
    const stream = balancer["Watch"]!({ service });
    assert.deepEqual(await once(stream, "data"), [{ status }]);
    stream.on("error", () => {}).cancel();
  }
});

test("a client certificate gives its role to its own connection", { skip: skipTls }, async (t) => {
  const { ca, servers } = newAuthority(["ops.example.org", "guest.example.org"]);
  const apiAccess = { clientCa: "clients.pem", clients: { "ops.example.org": "operate" } };
  const site = createSite(t, { node: { api: "*:0", apiAccess }, zones: {} });
  site.write("clients.pem", ca);
  const { daemon } = await startTestDaemon(site);
  const { port } = new URL(daemon.api.find((one) => one.startsWith("http"))!);
  const trusted = readFileSync(site.path("state/api.crt"));
  const callerOf = (name: string) => {
    const pem = servers.get(name);
    const own = pem ? [Buffer.from(pem.key), Buffer.from(pem.certificate)] : [];
    const client = openClient(t, `127.0.0.1:${port}`, credentials.createSsl(trusted, ...own));
    return promisify(client.getCaller.bind(client))({}).then(
      ({ role }: { role: string }) => role,
      ({ details }: ServiceError) => details,
    );
  };
  const names = ["ops.example.org", "guest.example.org", "none"];
  assert.deepEqual(await Promise.all(names.map(callerOf)), [
    "operate",
    "The client certificate of guest.example.org has no role on this server. Give it one in node.apiAccess.clients, or use a token.",
    "This request needs a token or a client certificate. `azimuth token add` makes a token.",
  ]);
});

longTest("ETag and If-Match are sent as gRPC metadata", async (t) => {
  const client = openClient(t, (await start(t)).address);
  const [head] = await once(
    client.getZone({ zone: "example.org" }, () => {}),
    "metadata",
  );
  const change = (tag: string) => {
    const metadata = new Metadata();
    metadata.set("if-match", tag);
    const changes = [{ name: "a.example.org", type: "A" }];
    return promisify(client.changeRecords.bind(client))({ zone: "example.org", changes }, metadata);
  };
  await change(head.get("etag")[0]);
  await assert.rejects(change(head.get("etag")[0]), { code: 10 });
});

longTest("grpcurl finds services and messages by reflection", { skip: skipGrpcurl }, async (t) => {
  const { address } = await start(t);
  const run = (...args: readonly string[]) =>
    new Promise<string>((resolve, reject) => {
      execFile("grpcurl", ["-plaintext", ...args], (error, out) => {
        if (error === null) resolve(out);
        else reject(error);
      });
    });
  assert.match(await run(address, "list"), /^azimuth\.v1\.Azimuth\ngrpc\.health\.v1\.Health\n$/);
  assert.match(await run(address, "describe"), /rpc Watch \( \.grpc\.health/);
  assert.match(
    await run(address, "describe", "azimuth.v1.AuditEntry"),
    /map<string, string> param/,
  );
  const zone = await run("-d", '{"zone":"example.org"}', address, "azimuth.v1.Azimuth/GetZone");
  assert.equal(JSON.parse(zone).serial, "7");
  const health = await run(address, "grpc.health.v1.Health/Check");
  assert.deepEqual(JSON.parse(health), { status: "SERVING" });
});

longTest("zones and single records can be managed over gRPC", async (t) => {
  const ask = clientOf(t, (await start(t)).address, null);
  const zone = "new.example.";
  const allowTransfer = ["127.0.0.1", { prefix: "127.0.0.0/8", tls: true }];
  const settings = JSON.stringify({ allowTransfer });
  const request = { zone, nameservers: ["ns.example.org"], settings };
  const made = await ask("createZone", { ...request, attributes: { account: "ops" } });
  assert.deepEqual([made.code, made.message?.serial], [0, 1], made.details);
  assert.equal((await ask("createZone", request)).code, 10);
  const { message } = await ask("getZoneSettings", { zone });
  assert.deepEqual(JSON.parse(message.settings), { allowTransfer });
  assert.deepEqual(message.attributes, { account: "ops" });
  const set = { zone, name: `www.${zone}`, type: "A" };
  assert.equal((await ask("addRecords", { ...set, data: ["192.0.2.1", "192.0.2.2"] })).code, 0);
  assert.equal((await ask("removeRecords", { ...set, data: ["192.0.2.1"] })).code, 0);
  assert.deepEqual((await ask("getRecords", set)).message.data, ["192.0.2.2"]);
  assert.equal((await ask("deleteZone", { zone })).code, 0);
  assert.equal((await ask("getZone", { zone })).code, 5);
});

test("a token with rights has the same limits as over REST", async (t) => {
  const rights = [{ zones: ["example.org"], names: ["_acme-challenge.**"], types: ["TXT"] }];
  const tokens = { acme: { role: "operate", sha256: hash("acme"), rights } };
  const { server, address } = await start(t, { apiAccess: { tokens, loopbackRole: "none" } });
  const ask = clientOf(t, address, null);
  const put = (name: string) =>
    ask("putRecords", { zone: "example.org", name, type: "TXT", ttl: 60, data: ["x"] }, "acme");
  assert.equal((await put("_acme-challenge.example.org")).code, 0);
  const { code, details } = await put("a.example.org");
  assert.equal(code, 7);
  assert.match(details, /may not change a\.example\.org\. TXT/);
  assert.equal((await ask("getZone", { zone: "example.net" }, "acme")).code, 7);
  assert.equal((await ask("getStatus", {}, "acme")).code, 7);
  assert.equal((await ask("listZones")).code, 16);
  assert.equal((await server.api("/api/v1/zones")).status, 401);
  const metadata = new Metadata();
  metadata.set("x-api-key", "acme");
  const [error] = await once(openClient(t, address).watch({}, metadata), "error");
  assert.equal(error.code, 7);
});
