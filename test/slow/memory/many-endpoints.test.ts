// SPDX-License-Identifier: Apache-2.0
/** A server with 512 MiB has nearly the most endpoints, and is scraped while it reports by OTLP. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { httpRequest, until } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { lacksCgroups } from "../../support/memory/cgroup.ts";
import { assertUnharmed, type LimitedServer } from "../../support/memory/limited-server.ts";
import {
  makePool,
  open,
  stall,
  startLargeServer,
  sweepGrpc,
  sweepRest,
} from "../../support/memory/sweep.ts";
import { freePort } from "../../support/ports.ts";

const skip = lacksCgroups();

/** Whether it is up, five statuses, and its changes. */
const SERIES_PER_ENDPOINT = 7;

const countIn = (whole: string, part: RegExp): number => whole.match(part)?.length ?? 0;

/** The collector's port stays closed until `receiveReport`. */
async function start(t: TestContext, endpoints: number) {
  const port = await freePort();
  const otlp = { url: `http://127.0.0.1:${port}`, intervalSecs: 1 };
  const server = await startLargeServer(t, { texts: 0, addresses: 0, endpoints }, { otlp });
  return { server, port };
}

/** Resolves when the batches of one report have had so many series of endpoints. */
async function receiveReport(t: TestContext, port: number, series: number): Promise<void> {
  const countsByTime = new Map<string, number>();
  const collector = createServer(async (request, response) => {
    const batch = await text(request).catch(() => "");
    const time = /"timeUnixNano":"(\d+)"/.exec(batch)?.[1] ?? "";
    countsByTime.set(time, (countsByTime.get(time) ?? 0) + countIn(batch, /"key":"endpoint"/g));
    response.end();
  });
  t.after(() => collector.close());
  await once(collector.listen(port, "127.0.0.1"), "listening");

  await until("a report is complete", () => countsByTime.values().some((n) => n === series));
  t.diagnostic(`a report by OTLP had ${series} series`);
  collector.close();
}

async function scrapeTwice(t: TestContext, server: LimitedServer, series: number): Promise<void> {
  for (let i = 0; i < 2; i += 1) {
    const { text } = await httpRequest(`${server.process.url}/metrics`);
    assert.equal(countIn(text, /^azimuth_endpoint_\w+\{endpoint=/gm), series);
    assert.ok(!text.includes('pool="hidden"'));
    t.diagnostic(
      `a scrape had ${text.length} octets, ${server.cgroup.usedMiB().toFixed(0)} MiB used`,
    );
  }
}

async function readAll(
  t: TestContext,
  { server, port },
  endpoints: number,
  pool: string,
): Promise<void> {
  // The pool of example.org has two more.
  const series = SERIES_PER_ENDPOINT * (endpoints + 2);
  await Promise.all([scrapeTwice(t, server, series), receiveReport(t, port, series)]).finally(() =>
    assertUnharmed(server.process.stderr(), server.cgroup),
  );

  await sweepRest(t, server, ["addresses.example"], pool);
  await stall(t, server, "/metrics", () => open(server, "/metrics"));
  await sweepGrpc(t, server, ["addresses.example"], pool);
}

longTest(
  "60,000 endpoints of the file are read whole, right after the start",
  { skip },
  async (t) => {
    await readAll(t, await start(t, 12_000), 60_000, "p1");
  },
);

longTest("40,000 endpoints that were made by API are read whole", { skip }, async (t) => {
  const started = await start(t, 1);
  for (const id of ["q5", "q6", "q7", "q8", "q9"]) {
    const changes = [
      { kind: "pools", id, value: makePool(id, 8000) },
      { kind: "policies", id, value: { map: "world", pool: id } },
    ];
    const { status, text } = await started.server.api("POST", "/resources", { changes });
    assert.equal(status, 200, text);
    t.diagnostic(`with pool ${id}, ${started.server.cgroup.usedMiB().toFixed(0)} MiB are used`);
  }
  await readAll(t, started, 40_005, "q5");
});
