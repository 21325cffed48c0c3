// SPDX-License-Identifier: Apache-2.0
/** One state folder through 0.3.0, 0.4.0 and this version: a DS goes with its zone only if Azimuth added it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { quickZone } from "../../support/dnssec/signing-server.ts";
import {
  earlierProgram,
  lacksCommit,
  RELEASES,
  startEarlier,
} from "../../support/packages/earlier-version.ts";
import { runVerb } from "../../support/verbs.ts";

const skip = lacksCommit(RELEASES["0.3.0"]) || lacksCommit(RELEASES["0.4.0"]);

/** The digit is the release under which the DS is added. */
const AUTOMATIC = ["auto4", "later4", "auto5"];
const MANUAL = ["manual3", "manual4", "manual5"];
const FOREIGN_DS = `1 13 2 ${"12".repeat(32)}`;

const withZones = (...labels: readonly string[]) => ({
  signing: { quick: { parentCheckSecs: 1, marginSecs: 0, dnskeyTtlSecs: 1 } },
  zones: {
    // Nothing is asked about the parent's own DS.
    ".": { file: "child" },
    test: { file: "parent", dnssec: "quick" },
    ...Object.fromEntries(
      labels.map((label) => [`${label}.test`, { file: "child", dnssec: "quick" }]),
    ),
  },
});

test("a DS that Azimuth added is removed with its zone, and others stay", { skip }, async (t) => {
  // 0.3.0 does not know this option.
  const node = { requireForce: undefined };
  const site = createSite(t, { node, ...withZones("stopped", "edited") });
  const here = [...AUTOMATIC, "manual3", "stopped", "edited", "moved"].map(
    (label) => `${label} NS ns1`,
  );
  site.write("parent", quickZone(1, ...here, "manual4 NS ns.invalid.", "manual5 NS ns.invalid."));
  site.write("child", quickZone(1));

  const run = async (...words: readonly string[]): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...words);
    assert.equal(code, 0, `${words}: ${out}${err}`);
    return out + err;
  };
  const startRelease = async (release: keyof typeof RELEASES) => {
    const address = await startEarlier(earlierProgram(RELEASES[release]), site);
    await until("it is ready", () => run("status"));
    return address;
  };
  const addZone = (label: string) =>
    run("zone", "add", `${label}.test`, "--file", "child", "--dnssec", "quick");
  const removeZone = (label: string) => run("zone", "remove", `${label}.test`);
  /** The record is the same as one by Azimuth. */
  const addWithDs = async (label: string): Promise<void> => {
    await addZone(label);
    const [ds] = await until("it has a DS", async () =>
      /\d+ 13 2 \w+/.exec(await run("dnssec", "ds", `${label}.test`)),
    );
    await run("record", "set", "test", label, "DS", ds, "--ttl", "1");
  };
  const askDs = (label: string) => ask(address, `${label}.test`, "DS");
  const untilDsCount = async (count: number, ...labels: readonly string[]): Promise<void> => {
    for (const label of labels)
      await until(`${label} has ${count} DS`, async () => (await askDs(label)).length === count);
  };

  let address = await startRelease("0.3.0");
  await addZone("auto4");
  await addWithDs("manual3");
  await run("stop");

  address = await startRelease("0.4.0");
  await untilDsCount(1, "auto4", "stopped", "edited");
  await addZone("later4");
  await addWithDs("manual4");
  await untilDsCount(1, "later4");
  await run("stop");

  site.configure(withZones("edited"));
  const server = await startTestDaemon(site);
  address = server.v4;

  await t.test(
    "the DS is removed when its zone leaves the files, even while the server is stopped",
    async () => {
      await untilDsCount(0, "stopped");
      assert.equal((await askDs("edited")).length, 1);
      site.configure(withZones());
      await untilDsCount(0, "edited");
    },
  );

  await t.test("the DS is removed when its zone is removed by command", async () => {
    for (const label of ["auto5", "moved"]) await addZone(label);
    await addWithDs("manual5");
    await untilDsCount(1, "auto5", "moved");
    await run("record", "add", "test", "auto5", "DS", FOREIGN_DS);
    await run("dnssec", "forget", "moved.test", "--force");

    for (const label of MANUAL) {
      await until("the removal warns", async () =>
        /DS stays/.test(await run("zone", "remove", `${label}.test`, "--dry-run")),
      );
      await removeZone(label);
    }
    for (const label of ["moved", ...AUTOMATIC]) {
      const output = await removeZone(label);
      assert.doesNotMatch(output, /DS stays/);
      if (label === "auto5") assert.match(output, /the DS .* is removed too/);
      if (label === "moved") assert.doesNotMatch(output, /is removed too/);
    }

    await untilDsCount(0, "auto4", "later4");
    await untilDsCount(1, "auto5");
    assert.deepEqual(await askDs("auto5"), [FOREIGN_DS]);
  });

  await t.test("the DS returns with its zone, also beside that of another key", async () => {
    await run("undo", "--yes");
    await untilDsCount(2, "auto5");
  });
});
