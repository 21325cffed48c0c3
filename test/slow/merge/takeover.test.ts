// SPDX-License-Identifier: Apache-2.0
/** Servers of release 0.2.0 take updates, and are upgraded: alone and as a cluster. */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { existsSync, globSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { skipTls } from "../../support/certificates.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import {
  MEMBERS,
  openUpdateCluster,
  SERVERS,
  watching,
} from "../../support/cluster/update-cluster.ts";
import { isWhole } from "../../support/cluster.ts";
import {
  httpRequest,
  launcherEnv,
  runAzimuth,
  startProcess,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { earlierProgram, lacksCommit } from "../../support/packages/earlier-version.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";
import { dynamicSite, dynamicZone } from "../../support/zones/dynamic-zone.ts";
import { journalOf } from "../../support/zones/journals.ts";

const RELEASE = "9f1ebea6";
const FILE = zoneText(10, "www A 192.0.2.1");
const cannotMount =
  spawnSync("unshare", ["-rm", "true"]).status !== 0 && "needs namespaces for mounts";

/** An upgrade starts a process that is no child of the test. */
function killAtEnd(t: TestContext, state: string): () => void {
  const pids = new Set<number>();
  t.after(() => {
    for (const pid of pids) if (existsSync(`/proc/${pid}`)) process.kill(pid, "SIGKILL");
  });
  return () => void pids.add(Number.parseInt(readFileSync(join(state, "azimuth.pid"), "utf8"), 10));
}

test("a live upgrade loses no concurrent update", { skip: lacksCommit(RELEASE) }, async (t) => {
  const port = await freePort();
  const site = dynamicSite(t, ["a"], { listen: [`127.0.0.1:${port}`] });
  site.write("a.zone", FILE);
  const launcher = earlierProgram(RELEASE);
  const options = { stdio: "ignore", env: launcherEnv() } as const;
  const old = spawn(process.execPath, [launcher, "serve", site.configFile], options);
  t.after(() => old.kill("SIGKILL"));
  const notePid = killAtEnd(t, site.path("state"));
  const zone = dynamicZone({ host: "127.0.0.1", port }, "a");
  const taken: string[] = [];
  const write = async (): Promise<boolean> => {
    const name = `h${taken.length}`;
    const isTaken = (await zone.update(`${name} 60 A 192.0.2.9`)) === 0;
    if (isTaken) taken.push(name);
    return isTaken;
  };
  await until("the old version takes updates", write);
  const upgrade = async (): Promise<void> => {
    const command = runAzimuth(site, ["upgrade", "--wait", "120", "-c", site.configFile]);
    await until("it is upgraded", async () => {
      await write();
      return command.child.exitCode !== null;
    }).finally(notePid);
    assert.equal(await command.ended, 0, command.stderr());
    await until("the new version takes updates", write);
  };
  let served = "";
  await watching([zone], upgrade, async () => {
    const name = taken.at(-1)!;
    const answer = await zone.ask(name);
    // Without its addon, that release may answer a burst of queries from the table before the latest update.
    if (answer.length === 0 && name !== served && old.exitCode === null) return;
    assert.deepEqual(answer, ["192.0.2.9"], name);
    served = name;
  });
  await until("the journal is gone", () => !existsSync(site.path("state/updates/a.example.jnl")));
  for (const name of taken) assert.deepEqual(await zone.ask(name), ["192.0.2.9"], name);
  assert.equal(await zone.serial(), 10 + taken.length);
});

for (const [kind, spoil, repair] of [
  ["read-only", "mount -o remount,ro state", "mount -o remount,rw state"],
  ["full", "(cat /dev/zero >state/ballast; true)", "rm state/ballast"],
] as const) {
  test(`on a ${kind} disk a journal is served, and moved into the store later`, {
    skip: cannotMount,
  }, async (t) => {
    const site = dynamicSite(t, ["a"], { log: { level: "info" } });
    site.write("a.zone", FILE);
    site.write(
      "state/updates/a.example.jnl",
      journalOf("a.example.", FILE, ["+new 60 A 192.0.2.3"]),
    );
    // Without a saved table a server does not start on such a disk.
    await runVerb(site, "compile", site.configFile, "--output", site.path("state/table.azimuth"));
    const mount =
      "cp -r state copy && mount -t tmpfs -o size=4m,mode=700 s state && cp -r copy/* state";
    const under = ["unshare", "-rm", "sh", "-c", `${mount} && ${spoil} && exec "$@"`, "sh"];
    const { child, v4, url } = await startProcess(site, 3, under);
    const zone = dynamicZone(v4, "a");
    const waits = async () =>
      /not in the store yet/.test((await httpRequest(`${url}/readyz`)).text);
    await until("the server gives the reason", waits);
    const work = async (): Promise<void> => {
      const enter = ["-U", "-m", "-w", "--preserve-credentials", "-t", String(child.pid)];
      assert.equal(spawnSync("nsenter", [...enter, "sh", "-c", repair]).status, 0);
      await until("it takes updates", async () => (await zone.update("b 60 A 192.0.2.4")) === 0);
      await until("the warning ends", async () => !(await waits()));
    };
    await watching([zone], work, async () =>
      assert.deepEqual(await zone.ask("new"), ["192.0.2.3"]),
    );
    assert.equal(await zone.serial(), 12);
  });
}

longTest(
  "a cluster whose servers have different journals is upgraded",
  { skip: skipTls || lacksCommit(RELEASE) },
  async (t) => {
    const { cluster, site, zone, api, verb, step } = await openUpdateCluster(t, ["a", "b"]);
    const released = earlierProgram(RELEASE);
    const files = (name: string, pattern: string) =>
      globSync(join(stateFolder(cluster, name), pattern));
    const upgrade = async (name: string): Promise<void> => {
      await cluster.end(name, "SIGTERM");
      cluster.start(name);
      await until(`${name} runs`, async () => (await api(name, "/readyz")).status === 200);
    };
    const replaceWww = (last: number) => ["www 0 ANY A", `www 60 A 192.0.2.${last}`];

    await step("each server of the release has updates of its own", async () => {
      for (const name of SERVERS) cluster.start(name, released);
      await cluster.until("ns1", (fleet) => isWhole(fleet) && fleet.subscribers?.length === 1);
      for (const name of ["a.zone", "b.zone"]) site.write(name, FILE);
      await verb("ns1", "apply azimuth.yaml --yes");
      for (const name of SERVERS) {
        const lines = [
          `${name}-own 60 A 192.0.2.9`,
          ...(name === "edge" ? [] : [`both 60 TXT ${name}`]),
        ];
        await until("it takes updates", async () => (await zone(name).update(...lines)) === 0);
      }
      assert.equal(await zone("ns1").update(...replaceWww(11)), 0);
      assert.equal(await zone("ns2").update(...replaceWww(12)), 0);
      for (let i = 0; i < 20; i += 1) await zone("edge").update(`edge-own ${i + 1} A 192.0.2.9`);
    });

    await step("a pinned serial does not harm servers of the release", async () => {
      await upgrade("ns1");
      await cluster.until("ns1", isWhole);
      site.write("b.zone", zoneText(3, "www A 192.0.2.3"));
      await verb("ns1", "apply azimuth.yaml --yes");
      for (const name of SERVERS) await zone(name, "b").serves("www", ["192.0.2.3"]);
      assert.deepEqual([await zone("ns1", "b").serial(), await zone("ns2", "b").serial()], [11, 3]);
    });

    await step(
      "one after the other is upgraded, and keeps its records and its serial",
      async () => {
        for (const name of SERVERS) {
          const before = await zone(name).serial();
          if (name !== "ns1") await upgrade(name);
          assert.ok((await zone(name).serial()) >= before);
          const isDone = async () =>
            name === "edge"
              ? (await zone("ns1").serial()) > before
              : files(name, "updates/*").length === 0;
          await watching(
            [zone(name)],
            () => until(`${name} is taken over`, isDone),
            async (one) => {
              assert.deepEqual(await one.ask(`${name}-own`), ["192.0.2.9"]);
            },
          );
        }
      },
    );

    await step("all have the union, and one serial above those of before", async () => {
      const serial = await zone("ns1").serial();
      assert.ok(serial > 31);
      for (const name of SERVERS) {
        await until(`${name} has it`, async () => (await zone(name).serial()) === serial);
        for (const own of MEMBERS)
          assert.deepEqual(await zone(name).ask(`${own}-own`), ["192.0.2.9"]);
        assert.equal((await zone(name).ask("both", "TXT")).length, 3);
        assert.deepEqual(await zone(name).ask("www"), ["192.0.2.11"]);
      }
    });

    await step("what has lost is reported until its file is removed", async () => {
      const [lost = "", own = ""] = ["ns2", "edge"].map((name) => files(name, "unmerged/*")[0]);
      assert.match(readFileSync(lost, "utf8"), /^www\.a\.example\. 60 IN A 192\.0\.2\.12$/m);
      assert.match(readFileSync(own, "utf8"), /^edge-own\.a\.example\. 20 IN A/m);
      const fleet = async () => JSON.stringify(await cluster.ask("ns3", { kind: "fleet" }));
      await until("fleet has both", async () => {
        const text = await fleet();
        return text.includes(lost) && text.includes(own);
      });
      assert.ok((await verb("ns2", "status")).includes(lost));
      assert.deepEqual(await zone("edge").ask("edge-own"), ["192.0.2.9"]);
      for (const file of [lost, own]) rmSync(file);
      await watching([zone("edge")], () => zone("edge").serves("edge-own", []));
      await until("fleet has neither", async () => !(await fleet()).includes("unmerged"));
      await verb("ns1", "fleet");
    });
  },
);
