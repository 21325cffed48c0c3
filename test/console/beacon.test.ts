// SPDX-License-Identifier: Apache-2.0
/** The script that measures latencies, on a page of the operator as the manual sets it up. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { LatencyDocument } from "../../src/documents/documents.ts";
import { openBrowser, skipBrowser } from "../support/browser.ts";
import { until } from "../support/daemon.ts";
import { blockOf, readPage } from "../support/page.ts";
import { skipWithout, startNginx } from "../support/steering/load-sources.ts";
import { startCdn } from "./cdn.ts";

const skip = skipBrowser || skipWithout("nginx");

test("a page of the operator measures POPs", { skip }, async (t) => {
  const { site, url, api } = await startCdn(t);
  const browser = await openBrowser(site);
  const [html, nginx] = ["html", "nginx"].map((kind) => blockOf("docs/latency.md", kind));
  const web = await startNginx(t, nginx!.replaceAll("http://127.0.0.1:8443", url));
  const own = `http://127.0.0.1:${web.port}`;
  writeFileSync(join(web.folder, "ping"), "");
  const page = html!.replaceAll(/https:\/\/\w+\.cdn\.example\.org/g, own);
  writeFileSync(join(web.folder, "index.html"), page);
  await browser.goto(own);
  const measured = async () => (await api("/api/v1/latencies")).body as LatencyDocument[];
  const found = await until("both POPs are measured", async () => {
    const all = await measured();
    return all.length === 2 && all;
  });
  const rows = found.map(({ ms, ...row }) => ({ ...row, isKnown: ms !== null }));
  const row = {
    map: "world",
    region: "default",
    source: "browsers",
    networks: 1,
    isKnown: false,
  };
  assert.deepEqual(
    rows.toSorted((a, b) => (a.pop < b.pop ? -1 : 1)),
    [
      { ...row, pop: "fra" },
      { ...row, pop: "iad" },
    ],
  );
});

test("a page that lists no POP measures those that the server names", { skip }, async (t) => {
  const { site, url, api } = await startCdn(t);
  const browser = await openBrowser(site);
  const locations = readPage("docs/latency.md")
    .match(/^location [^}]*}/gm)
    .join("\n");
  const web = await startNginx(t, locations.replaceAll("http://127.0.0.1:8443", url));
  writeFileSync(
    join(web.folder, "index.html"),
    '<script defer src="/azimuth/beacon.js" data-url="/ping?{pop}"></script>',
  );
  writeFileSync(join(web.folder, "ping"), "");
  await browser.goto(`http://127.0.0.1:${web.port}`);
  await until("POPs are measured", async () => (await api("/api/v1/latencies")).body.length >= 2);
});
