// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { probeHttp } from "../../../../../src/steering/plugins/probe-http/index.ts";
import { newCertificate, P256, skipTls as skip } from "../../../../support/certificates.ts";
import { createFolder } from "../../../../support/control.ts";
import { SELDOM, serveHttp, startProbe, target } from "../servers.ts";

const DEFAULTS = { method: "GET", statuses: [], requestsPerConnection: SELDOM } as const;
const host = "www.example.org";

test("the end of a redirect decides, and one to another host fails", async (t) => {
  const locations = {
    "/dead": "/503",
    "/alive": `http://WWW.example.org/hop`,
    "/hop": "200?a=b",
    "/away": "https://user:secret@login.example.net/in?token=secret",
    "/circle": "/circle",
    "/mail": "mailto:ops@example.org",
  };
  const port = await serveHttp(t, ({ url }, response) => {
    const location = locations[url];
    response.writeHead(
      location ? 302 : Number.parseInt(url.slice(1), 10),
      location && { location },
    );
    response.end();
  });
  locations["/address"] = `http://127.0.0.1:${port}/200`;
  const runner = startProbe(t, probeHttp);
  const ask = async (path) => {
    const { passed, reason, reused } = await runner.run(target(port, { ...DEFAULTS, host, path }));
    // The prober repeats a failure on a reused connection until it has a new one.
    assert.ok(passed || !reused, path);
    return [passed, reason];
  };

  const after = "after a redirect to http://www.example.org";
  assert.deepEqual(await ask("/dead"), [false, `status 503, ${after}/503`]);
  assert.deepEqual(await ask("/alive"), [true, `status 200, ${after}/200`]);
  assert.deepEqual(await ask("/away"), [
    false,
    "status 302 leads elsewhere, to https://login.example.net/in: set the probe's host or path, or its statuses",
  ]);
  assert.deepEqual(await ask("/circle"), [
    false,
    "status 302 after 5 redirects: probe another path",
  ]);
  assert.deepEqual(await ask("/mail"), [false, "status 302 leads to no page"]);
  assert.equal((await ask("/address"))[0], true);
  assert.deepEqual(await ask("/302"), [false, "status 302"]);
  assert.deepEqual(await ask("/204"), [true, "status 204"]);
});

test("a redirect to HTTPS hides no dead application, and reuses connections", {
  skip,
}, async (t) => {
  const { folder } = createFolder(t);
  const pem = newCertificate(host, P256, `DNS:${host}`);
  const ca = join(folder, "ca.pem");
  writeFileSync(ca, pem.certificate);
  let status = 200;
  const sockets = new Set();
  const answer = (request, response) => {
    sockets.add(request.socket);
    response.writeHead(status).end();
  };
  const tlsPort = await serveHttp(t, answer, "127.0.0.1", pem);
  const port = await serveHttp(t, ({ headers, url }, response) => {
    const location = `https://${headers.host.split(":")[0]}:${tlsPort}${url}`;
    response.writeHead(301, { location }).end();
  });
  const runner = startProbe(t, probeHttp);
  const ask = (fields) => runner.run(target(port, { ...DEFAULTS, ...fields }));

  for (let i = 0; i < 3; i += 1) assert.equal((await ask({ host, ca })).passed, true);
  assert.equal(sockets.size, 1);
  assert.match((await ask({ host, path: "/other" })).reason, /^the certificate is not signed by/);
  assert.equal((await ask({})).passed, true, "an address needs no certificate");
  status = 503;
  assert.match((await ask({ host, ca })).reason, /^status 503, after a redirect to https:/);
});

test("secrets do not follow to another port in clear text, and no cache may answer", async (t) => {
  const file = join(createFolder(t).folder, "key");
  writeFileSync(file, "secret");
  const seen = [];
  const note = ({ url, headers }) => seen.push([url, headers["x-key"], headers["cache-control"]]);
  const other = await serveHttp(t, (request, response) => note(request) && response.end());
  const port = await serveHttp(t, (request, response) => {
    note(request);
    const location = request.url === "/" ? "/here" : `http://127.0.0.1:${other}/there`;
    response.writeHead(307, { location }).end();
  });

  const secrets = [{ header: "x-key", file, written: "key" }];
  const result = await startProbe(t, probeHttp).run(target(port, { ...DEFAULTS, secrets }));
  assert.equal(result.passed, true);
  assert.deepEqual(seen, [
    ["/", "secret", "no-cache"],
    ["/here", "secret", "no-cache"],
    ["/there", undefined, "no-cache"],
  ]);
});
