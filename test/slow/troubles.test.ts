// SPDX-License-Identifier: Apache-2.0
/** Failover and edits go on beside a broken log, a full disk, few descriptors and a refused upgrade. */
import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  closeSync,
  constants,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeSync,
} from "node:fs";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import {
  createSite,
  httpRequest,
  launcherEnv,
  parseMetrics,
  runAzimuth,
  type Site,
  until,
  zoneText,
} from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { startWeb } from "../support/daemon-web.ts";
import { earlierProgram, lacksCommit } from "../support/earlier-version.ts";
import { freePort } from "../support/ports.ts";
import { LAUNCHER } from "../support/program.ts";
import { runVerb } from "../support/verbs.ts";

const [NEAR, FAR] = ["192.0.2.1", "192.0.2.2"];
const RELEASE = "9f1ebea6";

/** A steered name whose near endpoint can fail. */
async function createExample(t: TestContext) {
  const [near, far, port] = [await startWeb(t), await startWeb(t), await freePort()];
  const endpoint = (pop: string, v4: string, probePort: number) => ({
    pop,
    v4,
    probeAddress: "127.0.0.1",
    probePort,
  });
  const site = createSite(t, {
    node: { listen: [`127.0.0.1:${port}`], api: "off", log: { level: "info" } },
    pops: { fra: { latitude: 50, longitude: 9 }, sin: { latitude: 1, longitude: 104 } },
    probes: { web: { kind: "http", intervalMs: 500, timeoutMs: 400, retries: 0 } },
    pools: {
      web: {
        probes: ["web"],
        endpoints: { fra1: endpoint("fra", NEAR, near.port), sin1: endpoint("sin", FAR, far.port) },
      },
    },
    maps: { world: { default: "EU" } },
    policies: { nearest: { map: "world", pool: "web", order: "nearest", ttlSecs: 30 } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
  });
  site.write("example.org.zone", zoneText(1));
  const address = { host: "127.0.0.1", port };
  const serves = (name: string, expected: string) =>
    until(
      `${name} is ${expected}`,
      async () => (await ask(address, `${name}.example.org`)).join() === expected,
    );
  return {
    site,
    address,
    near,
    serves,
    /** Starts a process; `shell` runs before it. */
    async start({ shell = "", program = LAUNCHER } = {}) {
      const script = `exec 2>>"$0"; ${shell}\nexec "$@"`;
      const args = [
        "-c",
        script,
        site.path("log"),
        process.execPath,
        program,
        "serve",
        site.configFile,
      ];
      const child = spawn("sh", args, { stdio: "ignore", env: launcherEnv() });
      const ended = once(child, "exit");
      const stop = async (): Promise<void> => {
        child.kill("SIGTERM");
        await ended;
      };
      site.atEnd(stop);
      await until("it is live", async () => {
        return (
          child.exitCode !== null || (await get(site, "/api/v1/status")).body.source === "live"
        );
      });
      assert.equal(child.exitCode, null, logOf(site));
      return { pid: child.pid!, stop };
    },
    async failsOver() {
      await serves("www", NEAR);
      await near.become("ill");
      await serves("www", FAR);
    },
    async takesEdit() {
      site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
      await serves("a", "192.0.2.11");
    },
  };
}

const get = (site: Site, path: string) => httpRequest(`http://azimuth${path}`, "GET", site.socket);
const logOf = (site: Site): string => readFileSync(site.path("log"), "utf8");

function misspell(site: Site): void {
  site.replace("azimuth.yaml", readFileSync(site.configFile, "utf8").replace("ttlSecs", "ttlSesc"));
}

test("a log on a full disk stops nothing, and its lines are counted", async (t) => {
  const example = await createExample(t);
  await example.start({ shell: "exec 2>/dev/full" });
  await example.failsOver();
  await example.takesEdit();
  const metrics = parseMetrics((await get(example.site, "/metrics")).text);
  assert.ok(metrics.get("azimuth_log_lines_dropped_total")! > 0);
});

test("a log that is not read blocks nothing", async (t) => {
  const example = await createExample(t);
  const path = example.site.path("pipe");
  execFileSync("mkfifo", [path]);
  const pipe = openSync(path, constants.O_RDWR | constants.O_NONBLOCK);
  t.after(() => closeSync(pipe));
  assert.throws(() => {
    for (;;) writeSync(pipe, "x".repeat(4096));
  }, /EAGAIN/);
  // The shell opens it in blocking mode.
  await example.start({ shell: `exec 2>${path}` });
  await example.takesEdit();
  await example.failsOver();
  assert.equal((await get(example.site, "/readyz")).status, 200);
});

test("TCP clients leave descriptors for probes and edits", async (t) => {
  const example = await createExample(t);
  await example.start({ shell: "ulimit -n 200" });
  assert.match(logOf(example.site), /limit of 200 open files allows only \d+ TCP connections/);
  const { host, port } = example.address;
  for (let i = 0; i < 300; i += 1) {
    const socket = connect({ host, port, localAddress: `127.0.${i % 100}.9` }).on(
      "error",
      () => {},
    );
    t.after(() => socket.destroy());
    await once(socket, "connect");
  }
  await example.takesEdit();
  await example.failsOver();
  assert.doesNotMatch(logOf(example.site), /too many files|EMFILE/);
});

const noPrlimit = spawnSync("prlimit", ["--version"]).status !== 0 && "needs prlimit";

test("edits that met a lack of descriptors are read again", { skip: noPrlimit }, async (t) => {
  const { site, start, serves } = await createExample(t);
  const { pid } = await start();
  const limit = (count: number) => execFileSync("prlimit", [`--pid=${pid}`, `--nofile=${count}:`]);
  const refusals = () =>
    logOf(site)
      .split("\n")
      .filter((line) => /too many files|EMFILE/.test(line));
  limit(3);
  site.replace("example.org.zone", zoneText(2, "a A 192.0.2.11"));
  site.replace("azimuth.yaml", readFileSync(site.configFile, "utf8").replace("www:", "new:"));
  for (const what of ["zone example.org", "azimuth.yaml"]) {
    await until(`${what} is refused`, () => refusals().some((line) => line.includes(what)));
  }
  limit(1000);
  await serves("a", "192.0.2.11");
  await serves("new", NEAR);
});

async function refusesUpgrade(site: Site, reason: RegExp): Promise<void> {
  const upgrade = runAzimuth(site, ["upgrade", "--socket", site.socket]);
  assert.equal(await upgrade.ended, 1, upgrade.stdout());
  assert.match(upgrade.stderr(), reason);
}

test("an upgrade with a full state folder keeps a drain that could not be saved", async (t) => {
  const example = await createExample(t);
  const { site } = example;
  mkdirSync(site.path("state"));
  const mount = spawnSync("mount", ["-t", "tmpfs", "-o", "size=4m", "tmpfs", site.path("state")]);
  if (mount.status !== 0) return t.skip("needs the right to mount");
  site.atEnd(async () => execFileSync("umount", ["--lazy", site.path("state")]));
  await example.start();
  await example.serves("www", NEAR);
  const fill = () => appendFileSync(site.path("state/ballast"), new Uint8Array(5 << 20));
  assert.throws(fill, /ENOSPC/);
  // On a busy machine the other POP may not have passed its first probe yet.
  const drained = await runVerb(site, "drain", "fra", "--force", "--socket", site.socket);
  assert.equal((await get(site, "/api/v1/forced")).body.length, 1, drained.err);
  await example.serves("www", FAR);
  // A save that was running at the first fill has freed the space of its former file.
  assert.throws(fill, /ENOSPC/);
  await refusesUpgrade(site, /cannot be (written|handed over): no space left/);
  assert.equal((await get(site, "/api/v1/forced")).body.length, 1);
  rmSync(site.path("state/ballast"));
  await until("it is saved", () =>
    readFileSync(site.path("state/forced.json"), "utf8").includes("fra"),
  );
});

test("the last good configuration passes between 0.2.0 and this version", {
  skip: lacksCommit(RELEASE),
}, async (t) => {
  const example = await createExample(t);
  const { site, near } = example;
  const released = { program: earlierProgram(RELEASE, site.path("released")) };
  const good = readFileSync(site.configFile);
  const old = await example.start(released);
  misspell(site);
  await refusesUpgrade(site, /azimuth\.yaml has errors/);
  await example.failsOver();
  await old.stop();

  await near.become("well");
  const present = await example.start();
  await example.failsOver();
  assert.match((await get(site, "/readyz")).body.warnings.join(), /configuration was refused/);
  // Now this version writes the file.
  site.replace("azimuth.yaml", good);
  assert.equal((await runVerb(site, "reload", "--socket", site.socket)).code, 0);
  await present.stop();

  misspell(site);
  await near.become("well");
  await example.start(released);
  await example.failsOver();
});
