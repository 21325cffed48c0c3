// SPDX-License-Identifier: Apache-2.0
/**
 * Upgrades one after the other, with clients that ask, hold connections and send UPDATEs all the while.
 * `node bench/restarts/upgrade.ts` counts lost queries at a high rate.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { runAzimuth, startProcess, until, zoneText } from "../../support/daemon.ts";
import { askUdp, startLoad } from "../../support/daemon-client.ts";
import { rounds } from "../../support/long.ts";
import { dynamicSite, dynamicZone } from "../../support/zones/dynamic-zone.ts";

const UPGRADES = rounds(3, 20);
/** What a client of UPDATE waits before it sends its change again. */
const RETRY_MS = 300;

test("upgrades lose no query and no confirmed UPDATE, and apply each of them once", async (t) => {
  const site = dynamicSite(t, ["one"], { log: { level: "info" } });
  site.write("one.zone", zoneText(1, "a A 192.0.2.10"));
  const first = await startProcess(site);
  const owner = () => Number(readFileSync(site.path("state/azimuth.pid"), "utf8").split(" ")[0]);
  site.atEnd(async () => void process.kill(owner(), "SIGKILL"));
  const zone = dynamicZone(first.v4, "one");
  await zone.serves("a", ["192.0.2.10"]);
  const load = startLoad(first.v4, {
    ...{ clients: 8, query: { name: "a.one.example", type: "A" } },
    check: ({ rcode, answers }) => assert.deepEqual([rcode, answers.length], [Rcode.NOERROR, 1]),
  });

  let [isOver, confirmed] = [false, 0];
  const updating = (async () => {
    while (!isOver) {
      const line = `u${confirmed} 60 A 192.0.2.11`;
      // Without an answer, or with SERVFAIL, it is sent again, as every client does.
      while ((await zone.update(line)) !== Rcode.NOERROR) await pause(RETRY_MS);
      confirmed += 1;
    }
  })();
  const pids = new Set([owner()]);
  for (let i = 0; i < UPGRADES; i += 1) {
    const upgrade = runAzimuth(site, ["upgrade", "--socket", site.socket]);
    assert.equal(await upgrade.ended, 0, upgrade.stderr());
    pids.add(owner());
  }
  isOver = true;
  await updating;
  await load.stop();
  assert.equal(pids.size, UPGRADES + 1);
  assert.equal(load.lost(), 0);
  assert.ok(confirmed > UPGRADES, `${confirmed} updates`);
  // Sent twice, it changes nothing the second time: the serial has one step for each.
  assert.equal(await zone.serial(), 1 + confirmed);
  for (let i = 0; i < confirmed; i += 1) {
    const { message } = await askUdp(first.v4, { name: `u${i}.one.example`, type: "A" });
    assert.equal(message.answers.length, 1, `u${i}`);
  }
  await until("the first process has ended", () => first.child.exitCode === 0);
});
