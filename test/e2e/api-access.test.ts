// SPDX-License-Identifier: Apache-2.0
/** The HTTP API from anywhere: TLS, tokens, client certificates and what is refused, by curl. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { newAuthority, newIntermediate } from "../support/authority.ts";
import { skipTls } from "../support/certificates.ts";
import { curl, skipCurl } from "../support/curl.ts";
import {
  createSite,
  runAzimuth,
  type Site,
  startTestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";

const skip = skipCurl || skipTls;
const hash = (token: string): string => createHash("sha256").update(token).digest("hex");
const bearer = (token: string) => ["--header", `Authorization: Bearer ${token}`] as const;

interface Started {
  readonly site: Site;
  /** On 127.0.0.1. */
  readonly url: string;
  /** What curl needs to trust the server. */
  readonly ca: readonly string[];
}

/** A server whose API listens on every address, and so treats its own machine like others. */
async function startOpen(t: TestContext, apiAccess: object, files = {}): Promise<Started> {
  const site = createSite(t, {
    node: { api: "*:0", apiAccess },
    zones: { "example.org": { file: "org" } },
  });
  site.write("org", zoneText(1, "a A 192.0.2.10"));
  for (const [name, text] of Object.entries(files)) site.write(name, String(text));
  const { daemon } = await startTestDaemon(site);
  const address = daemon.api.find((one) => one.startsWith("https://"))!;
  const url = `https://127.0.0.1:${new URL(address).port}`;
  return { site, url, ca: ["--cacert", site.path("state/api.crt")] };
}

test("on a loopback address TLS and plain HTTP work without a password", { skip }, async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "org" } } });
  site.write("org", zoneText(1, "a A 192.0.2.10"));
  const { daemon } = await startTestDaemon(site);
  const plain = daemon.api.find((one) => one.startsWith("http://"))!;
  assert.equal((await curl(`${plain}/api/v1/zones`)).body[0].zone, "example.org.");
  const secure = plain.replace("http:", "https:");
  const ca = ["--cacert", site.path("state/api.crt")];
  const { status, body } = await curl(...ca, `${secure}/api/v1/status`);
  assert.equal(status, 200);
  assert.equal(body.api.url, plain);
  assert.match(body.api.certificate.fingerprint, /^([0-9A-F]{2}:){31}[0-9A-F]{2}$/);
  assert.equal(statSync(site.path("state/api.key")).mode & 0o777, 0o600);
  assert.equal((await curl(...ca, "--request", "POST", `${secure}/api/v1/reload`)).status, 200);
  const foreign = ["--request", "POST", "--header", "Origin: https://evil.example"];
  assert.equal((await curl(...ca, ...foreign, `${secure}/api/v1/reload`)).status, 403);
  assert.equal((await curl("--request", "POST", `${plain}/api/v1/stop`)).status, 403);
});

test("on other addresses a token is needed, and grants the rights of its role", {
  skip,
}, async (t) => {
  const tokens = {
    grafana: { role: "read", sha256: hash("read-secret") },
    site: { role: "report", sha256: hash("report-secret") },
    deploy: { role: "operate", file: "deploy.token" },
  };
  const files = { "deploy.token": "operate-secret\n" };
  const { site, url, ca } = await startOpen(t, { tokens, withoutToken: "health" }, files);
  const get = (path: string, ...more: readonly string[]) => curl(...ca, ...more, `${url}${path}`);
  const post = (path: string, token: string) => get(path, ...bearer(token), "--request", "POST");

  assert.equal((await get("/metrics", ...bearer("read-secret"))).status, 200);
  assert.equal((await post("/api/v1/reload", "operate-secret")).status, 200);
  const refused = await post("/api/v1/reload", "read-secret");
  assert.equal(refused.status, 403);
  assert.match(refused.body.detail, /needs the role operate, but token grafana has the role read/);
  assert.equal((await post("/api/v1/stop", "operate-secret")).status, 403);

  const { body: probed } = await get("/readyz");
  assert.deepEqual(probed, { ok: true, reasons: [] }, "no warnings for everybody");
  assert.equal((await get("/metrics")).status, 401);
  const without = await get("/api/v1/status");
  assert.equal(without.status, 401);
  assert.match(without.head, /www-authenticate: Bearer/i);
  assert.equal((await get("/nothing")).status, 401, "what exists is not told");
  const wrong = await get("/api/v1/status", ...bearer("operate-secreT"));
  assert.deepEqual([wrong.status, wrong.body.detail], [401, "The token is not valid."]);
  const { text } = await get("/metrics", ...bearer("read-secret"));
  assert.match(text, /azimuth_api_refused_total\{reason="token"\} 1\n/);
  assert.match(text, /azimuth_api_refused_total\{reason="role"\} 2\n/);

  const { body: audit } = await get("/api/v1/audit", ...bearer("operate-secret"));
  const { who, from, operation, status } = audit[0];
  assert.deepEqual(
    { who, from, operation, status },
    { who: "token deploy", from: "127.0.0.1", operation: "reload", status: 200 },
  );
  assert.equal(audit.length, 1, "what was not allowed is no change");

  const json = ["--header", "Content-Type: application/json"];
  const report = (token: string) =>
    get(
      "/api/v1/latencies?client=192.0.2.1",
      ...bearer(token),
      ...json,
      "--data",
      '{"latencies": [], "name": "u-12345678"}',
    );
  assert.equal((await report("read-secret")).status, 403);
  assert.equal((await report("report-secret")).status, 200);
  assert.equal((await post("/api/v1/reload", "report-secret")).status, 403);

  site.write("deploy.token", "another-secret\n");
  await until("the new token is in force", async () => {
    const { status } = await post("/api/v1/reload", "another-secret");
    return status === 200;
  });
});

test("a client that tries many tokens has to wait", { skip }, async (t) => {
  const { url, ca } = await startOpen(t, { tokens: { a: { role: "read", sha256: hash("a") } } });
  const statuses: number[] = [];
  for (let i = 0; i < 12; i += 1) {
    const { status } = await curl(...ca, ...bearer(`guess${i}`), `${url}/api/v1/status`);
    statuses.push(status);
  }
  assert.deepEqual(statuses.slice(0, 10), Array(10).fill(401));
  assert.ok(statuses.includes(429));
});

test("a request that cannot be served is refused before it is read", { skip }, async (t) => {
  const { site, url, ca } = await startOpen(t, {
    tokens: { a: { role: "admin", sha256: hash("a") } },
  });
  const reload = `${url}/api/v1/reload`;
  site.write("large", "x".repeat(20_000_000));
  // At this rate the whole file takes longer than curl waits.
  const body = ["--limit-rate", "100k", "--data-binary", `@${site.path("large")}`];
  const large = await curl(...ca, ...bearer("a"), ...body, reload);
  const chunked = ["--header", "Transfer-Encoding: chunked"];
  assert.equal((await curl(...ca, ...bearer("a"), ...body, ...chunked, reload)).status, 413);
  assert.equal(large.status, 413);
  assert.match(large.body.detail, /must not have a body/);
  const origin = ["--header", "Origin: https://evil.example"];
  assert.equal((await curl(...ca, ...bearer("a"), ...origin, `${url}/metrics`)).status, 403);
  const plain = await curl(`${url.replace("https:", "http:")}/metrics`);
  assert.deepEqual([plain.status, plain.body.title], [400, "Bad Request"]);
  assert.match(plain.body.detail, /HTTPS only/);
  assert.notEqual((await curl(`${url}/metrics`)).code, 0, "an unknown certificate is not trusted");
});

test("a client certificate gets the role that is configured for its name", { skip }, async (t) => {
  const site = createSite(t, {});
  const authority = newAuthority(site.folder);
  const other = newAuthority(site.folder, "Other CA").issue("ops.example.org");
  const own = newAuthority(site.folder);
  const intermediate = newIntermediate(site.folder);
  const files: Record<string, string> = {
    "clients.pem": own.certificate + intermediate.certificate,
  };
  const clientOf = (name: string, { certificate, key }: { certificate: string; key: string }) => {
    site.write(`${name}.crt`, certificate);
    site.write(`${name}.key`, key);
    return ["--cert", site.path(`${name}.crt`), "--key", site.path(`${name}.key`)];
  };
  assert.notEqual(authority.certificate, own.certificate);
  const ops = clientOf("ops", own.issue("ops.example.org"));
  const stranger = clientOf("stranger", own.issue("guest.example.org"));
  const expired = clientOf("expired", own.issue("ops.example.org", -1));
  const foreign = clientOf("foreign", other);
  const server = own.issue("api.example.org");
  Object.assign(files, { "api.pem": server.certificate, "api.key": server.key });
  const started = await startOpen(
    t,
    {
      ...{ certificate: "api.pem", key: "api.key", clientCa: "clients.pem" },
      clients: { "ops.example.org": "operate" },
      tokens: { a: { role: "read", sha256: hash("a") } },
    },
    files,
  );
  const ca = ["--cacert", started.site.path("clients.pem")];
  const reload = (client: readonly string[]) =>
    curl(...ca, ...client, "--request", "POST", `${started.url}/api/v1/reload`);
  assert.equal((await reload(ops)).status, 200);
  const detailOf = async (client: readonly string[]) => {
    const { status, body } = await reload(client);
    return [status, body.detail];
  };
  assert.deepEqual(await detailOf(expired), [
    ...[401, "The client certificate is refused: it has expired."],
  ]);
  assert.equal(
    (await reload(clientOf("below", intermediate.issue("ops.example.org")))).status,
    200,
  );
  const forServers = clientOf("server", intermediate.issue("ops.example.org", "serverAuth"));
  assert.match(String(await detailOf(forServers)), /^401,.*lacks clientAuth/);
  assert.match(String(await detailOf(foreign)), /^401,.*refused/);
  assert.match(String(await detailOf(stranger)), /guest\.example\.org has no role/);
  assert.equal((await curl(...ca, ...bearer("a"), `${started.url}/healthz`)).status, 200);

  const next = own.issue("next.example.org");
  started.site.write("api.key", next.key);
  started.site.write("api.pem", next.certificate);
  await until("the new certificate is in use", async () => {
    const { body } = await curl(...ca, ...ops, `${started.url}/api/v1/status`);
    const { fingerprint } = body.api.certificate;
    return fingerprint !== undefined && (await shownBy(started.url, ca, ops)).includes("next.");
  });
  assert.ok(!readFileSync(started.site.path("api.key"), "utf8").includes("EC PARAMETERS"));
});

test("the command line can query a server on another machine", { skip }, async (t) => {
  const tokens = { ops: { role: "operate", file: "ops.token" } };
  const { site, url } = await startOpen(t, { tokens }, { "ops.token": "ops-secret\n" });
  const remote = ["--server", url, "--token-file", "ops.token", "--ca", "state/api.crt"];
  const run = async (...args: readonly string[]) => {
    const ran = runAzimuth(site, [...args, ...remote]);
    return { code: await ran.ended, out: ran.stdout(), err: ran.stderr() };
  };
  const status = await run("status");
  assert.deepEqual([status.code, status.err], [0, ""]);
  assert.match(status.out, /^certificate +self-signed, valid until 20/m);
  assert.match((await run("zone", "dump", "example.org")).out, /192\.0\.2\.10/);
  assert.equal((await run("reload")).code, 0);
  assert.match((await run("audit")).out, /\(token ops\) +127\.0\.0\.1 +reload/);
  const stop = await run("stop");
  assert.equal(stop.code, 1);
  assert.match(stop.err, /needs the role admin, but token ops has the role operate/);
});

/** What curl says of the server's certificate. */
async function shownBy(url: string, ca: readonly string[], client: readonly string[]) {
  const named = url.replace("127.0.0.1", "next.example.org");
  const resolve = ["--resolve", `next.example.org:${new URL(url).port}:127.0.0.1`];
  const { code } = await curl(...ca, ...client, ...resolve, `${named}/healthz`);
  return code === 0 ? "next.example.org" : "";
}
