// SPDX-License-Identifier: Apache-2.0
/**
 * Upgrades from the last release and from this program, with clients that ask and send UPDATEs all the while.
 * `node bench/restarts/upgrade.ts` counts lost queries at a high rate.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, globSync, readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { parseDocument } from "yaml";
import { version } from "../../../src/base/system/version.ts";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { readFormat, STATE_FORMAT } from "../../../src/state/files/format.ts";
import { httpRequest, runAzimuth, until, zoneText } from "../../support/daemon.ts";
import { ask, startLoad } from "../../support/daemon-client.ts";
import { rounds } from "../../support/long.ts";
import {
  earlierProgram,
  LAST_COMMIT,
  LAST_RELEASE,
  lacksCommit,
  startEarlier,
} from "../../support/packages/earlier-version.ts";
import { dynamicSite, dynamicZone } from "../../support/zones/dynamic-zone.ts";

/** What a client of UPDATE waits before it sends its change again. */
const RETRY_MS = 300;

/** The last release, with clients that run until `stopClients`. */
async function startRelease(t: TestContext) {
  const site = dynamicSite(t, ["one"]);
  site.write("one.zone", zoneText(1, "a A 192.0.2.10"));
  const address = await startEarlier(earlierProgram(LAST_COMMIT), site);
  const owner = () => Number.parseInt(readFileSync(site.path("state/azimuth.pid"), "utf8"), 10);
  site.atEnd(async () => {
    if (existsSync(`/proc/${owner()}`)) process.kill(owner(), "SIGKILL");
  });

  const zone = dynamicZone(address, "one");
  await zone.serves("a", ["192.0.2.10"]);
  const load = startLoad(address, {
    ...{ clients: 8, query: { name: "a.one.example", type: "A" } },
    check: ({ rcode, answers }) => assert.deepEqual([rcode, answers.length], [Rcode.NOERROR, 1]),
  });

  let [isOver, confirmed] = [false, 0];
  const updating = (async () => {
    while (!isOver && !t.signal.aborted) {
      // Without an answer, or with SERVFAIL, it is sent again, as every client does.
      if ((await zone.update(`u${confirmed} 60 A 192.0.2.11`)) === Rcode.NOERROR) confirmed += 1;
      else await pause(RETRY_MS);
    }
  })();
  const stopClients = async () => {
    isOver = true;
    await Promise.all([updating, load.stop()]);
  };
  site.atEnd(stopClients);

  const untilMoreUpdates = async () => {
    const before = confirmed;
    await until("more updates are confirmed", () => confirmed > before + 3);
  };
  await untilMoreUpdates();
  return {
    site,
    address,
    zone,
    load,
    owner,
    untilMoreUpdates,
    stopClients,
    confirmed: () => confirmed,
  };
}

test("upgrades lose no query and no confirmed UPDATE, and apply each of them once", {
  skip: lacksCommit(LAST_COMMIT),
}, async (t) => {
  const { site, address, zone, load, owner, untilMoreUpdates, ...clients } = await startRelease(t);
  const released = owner();
  const run = async (verb: string, ...words: string[]) => {
    const command = runAzimuth(site, [verb, ...words]);
    return { code: await command.ended, text: command.stdout() + command.stderr() };
  };
  const upgrade = () => run("upgrade", "--config", site.configFile, "--wait", "300");
  const api = async (method: string, path: string, body?: object) =>
    (await httpRequest(`http://localhost/api/v1${path}`, method, site.socket, body)).body;

  await t.test("the new program checks the files beside the running release", async () => {
    const { code, text } = await run("check", site.configFile);
    assert.equal(code, 0, text);
    assert.ok(!existsSync(site.path("state/format")));
  });

  await t.test("the release goes on if the new program fails after its migration", async (t) => {
    // The new program binds its further address only when it has the state folder.
    const other = createServer().listen(0, "127.0.0.1");
    await once(other, "listening");
    t.after(() => other.close());
    const written = readFileSync(site.configFile, "utf8");
    const taken = `127.0.0.1:${(other.address() as AddressInfo).port}`;
    const document = parseDocument(written);
    document.addIn(["node", "listen"], taken);
    site.replace("azimuth.yaml", String(document));

    const { code, text } = await upgrade();
    site.replace("azimuth.yaml", written);
    assert.equal(code, 1, text);
    assert.match(text, /another program uses this address/);
    assert.equal(globSync(site.path("state/before-upgrade-*")).length, 1);
    assert.deepEqual([owner(), (await api("GET", "/status")).version], [released, LAST_RELEASE]);

    await untilMoreUpdates();
    const later = { zone: "later.example", nameservers: ["ns.test"], text: "a 60 A 192.0.2.12" };
    await api("POST", "/zones", later);
  });

  await t.test("an upgrade confirms no removal of all zones", async () => {
    const written = readFileSync(site.configFile, "utf8");
    site.replace("azimuth.yaml", written.replace("one.example", "other.example"));
    const { code, text } = await upgrade();
    site.replace("azimuth.yaml", written);
    assert.equal(code, 1, text);
    assert.match(text, /1 of 1 zones would be removed/);
    await untilMoreUpdates();
  });

  await t.test("the next upgrade has what the release has accepted since", async () => {
    const { code, text } = await upgrade();
    assert.deepEqual(
      [code, text],
      [0, `Version ${version} has taken over from ${LAST_RELEASE}.\n`],
    );
    assert.deepEqual(await ask(address, "a.later.example"), ["192.0.2.12"]);
    await untilMoreUpdates();
    await until("the release has ended", () => !existsSync(`/proc/${released}`));
    assert.equal(readFormat(site.path("state")), STATE_FORMAT);
  });

  await t.test("the way back is refused", async () => {
    const before = owner();
    const words = [earlierProgram(LAST_COMMIT), "upgrade", "--config", site.configFile];
    await assert.rejects(promisify(execFile)(process.execPath, words), {
      code: 1,
      stderr: new RegExp(`version ${LAST_RELEASE} cannot read .* restore the backup`),
    });
    assert.equal(owner(), before);
    await untilMoreUpdates();
  });

  await t.test("this program takes over from itself", async () => {
    for (let i = 0; i < rounds(1, 20); i += 1) {
      const before = owner();
      const { code, text } = await upgrade();
      assert.equal(code, 0, text);
      assert.notEqual(owner(), before);
      await untilMoreUpdates();
    }
  });

  await clients.stopClients();
  assert.equal(load.lost(), 0);
  // Sent twice, it changes nothing the second time: the serial has one step for each.
  assert.equal(await zone.serial(), 1 + clients.confirmed());
  for (let i = 0; i < clients.confirmed(); i += 1)
    assert.deepEqual(await zone.ask(`u${i}`), ["192.0.2.11"], `u${i}`);

  await t.test("the release starts on the copy, by the commands of the manual", async () => {
    const last = owner();
    process.kill(last, "SIGTERM");
    await until("the server has ended", () => !existsSync(site.path("state/azimuth.pid")));
    const page = readFileSync(new URL("../../../docs/upgrade.md", import.meta.url), "utf8");
    const [, script = ""] = /## Go back.*?```sh\n(.*?)```/s.exec(page)!;
    await promisify(execFile)("sh", [
      "-ec",
      script.replaceAll("/var/lib/azimuth", site.path("state")),
    ]);

    const old = await startEarlier(earlierProgram(LAST_COMMIT), site);
    await dynamicZone(old, "later").serves("a", ["192.0.2.12"]);
    await until(
      "it takes updates",
      async () => (await dynamicZone(old, "one").update("z 60 A 192.0.2.1")) === 0,
    );
    assert.deepEqual(await dynamicZone(old, "one").ask("u0"), ["192.0.2.11"]);
  });
});
