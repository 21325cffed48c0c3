// SPDX-License-Identifier: Apache-2.0
/** With default settings a probe's verdict is true, whether a file or `steer add` has written it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { createSite, startTestDaemon, untilPasses, zoneText } from "../../support/daemon.ts";
import { runVerb } from "../../support/verbs.ts";

const MACHINES = {
  "127.0.0.11": (_, response) => setTimeout(() => response.end(), 1200),
  "127.0.0.12": ({ method }, response) => response.writeHead(method === "GET" ? 200 : 405).end(),
  "127.0.0.13": ({ url }, response) =>
    response.writeHead(url === "/health" ? 302 : 503, { location: "/sorry" }).end(),
  "127.0.0.14": (_, response) => response.writeHead(302, { location: "//sso.example/" }).end(),
  "127.0.0.15": () => {},
};

test("slow machines stay up, and dead ones go down behind a redirect", async (t) => {
  let port = 0;
  for (const [address, answer] of Object.entries(MACHINES)) {
    const web = createServer(answer).listen(port, address);
    t.after(() => web.close().closeAllConnections());
    await once(web, "listening");
    port = web.address().port;
  }
  const addresses = Object.keys(MACHINES);
  const site = createSite(t, {
    pops: { fra: { latitude: 50.11, longitude: 8.68 } },
    probes: { web: { kind: "http", port, path: "/health" } },
    pools: {
      web: {
        probes: ["web"],
        endpoints: Object.fromEntries(addresses.map((v4, i) => [`m${i}`, { pop: "fra", v4 }])),
      },
    },
    policies: { web: { pool: "web" } },
    zones: { "example.org": { file: "zone", steer: { web: "web" } } },
  });
  site.write("zone", zoneText(1));
  await startTestDaemon(site);

  const machines = addresses.map((address) => `${address}@fra`);
  const probe = ["--probe", `http://:${port}/health`, "--yes", "--force"];
  const added = await runVerb(site, "steer", "add", "www.example.org", ...machines, ...probe);
  assert.equal(added.code, 0, added.out + added.err);

  const expected = [
    /\.11:.* up .* status 200$/gm,
    /\.12:.* up .* status 200$/gm,
    /\.13:.* down .* status 503, after a redirect to http:.*\/sorry$/gm,
    /\.14:.* down .* leads elsewhere, to http:\/\/sso\.example\//gm,
    /\.15:.* down .* no answer within 2500 ms$/gm,
  ];
  await untilPasses("both pools have their verdicts", async () => {
    const { out } = await runVerb(site, "endpoints", "--all");
    for (const line of expected) assert.equal(out.match(line)?.length, 2, `${line}\n${out}`);
  });
});
