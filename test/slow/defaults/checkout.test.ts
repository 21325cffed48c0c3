// SPDX-License-Identifier: Apache-2.0
/** With default settings, no command loses or ignores something and still succeeds. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createNewcomer } from "../../support/cluster/newcomers.ts";
import { httpRequest, untilPasses, zoneText } from "../../support/daemon.ts";

const ZONES = "zones:\n  example.org: { file: org }\n  example.net: { file: net, dnssec: on }\n";
const OUTDATED = /may undo revision \d+ by .*Nothing was changed/;

test("nothing is lost or ignored silently", async (t) => {
  const server = await createNewcomer(t, "ns1");
  const run = server.runHere;
  const path = (name: string): string => join(server.folder, name);
  const replace = (name: string, from: string | RegExp, to: string): void =>
    writeFileSync(path(name), server.read(name).replace(from, to));
  const fails = async (line: string, reason: RegExp): Promise<void> => {
    const { code, out, err } = await server.callHere(line);
    assert.match(out + err, reason);
    assert.equal(code, 1, out + err);
  };
  const git = (folder: string, line: string): string => {
    const words = `-c user.name=a -c user.email=a@example.org ${line}`.split(" ");
    return String(execFileSync("git", words, { cwd: path(folder), stdio: "pipe" }));
  };
  const apply = (folder: string): string => `apply ${folder}/azimuth.yaml --yes`;
  const addHost = (file: string, label: string): void =>
    appendFileSync(path(file), `${label} 60 A 192.0.2.9\n`);

  await server.run(`init --cluster ${server.options}`);

  await t.test("files from elsewhere may follow the founding revision", async () => {
    mkdirSync(path("imported"));
    writeFileSync(path("imported/azimuth.yaml"), "zones: {}\n");
    await run(`${apply("imported")} --dry-run`);
  });

  await t.test("a reload of what only apply changes fails, until the first apply", async () => {
    writeFileSync(path("spf.inc"), '@ TXT "v=spf1 -all"\n');
    for (const name of ["org", "net"])
      writeFileSync(path(name), zoneText(1, "www A 192.0.2.1", "$INCLUDE spf.inc"));
    replace("azimuth.yaml", "zones: {}\n", ZONES);
    await fails("reload", /other than node differ.*azimuth apply/);
    await run("apply --yes");
    await run("reload");

    addHost("spf.inc", "included");
    await fails("reload", /spf\.inc has edits that a reload does not load/);
    await run("apply --yes");
  });

  await t.test("a reload of an option that needs a restart fails", async () => {
    const before = server.read("azimuth.yaml");
    replace("azimuth.yaml", /^node:\n/m, "node:\n  keepPriorities: true\n");
    await fails("reload", /node\.keepPriorities: .* next start/);
    writeFileSync(path("azimuth.yaml"), before);
  });

  await t.test("a folder applies twice, and an outdated one is refused", async () => {
    await run("export ours --checkout");
    cpSync(path("ours"), path("theirs"), { recursive: true });
    for (const address of ["192.0.2.2", "192.0.2.3"]) {
      replace("ours/org", /www A .*/, `www A ${address}`);
      await run(apply("ours"));
    }

    addHost("theirs/net", "late");
    for (const more of ["", " --force", " --dry-run"])
      await fails(apply("theirs") + more, OUTDATED);
    await fails("apply --yes", OUTDATED);
    assert.deepEqual(await server.ask("www.example.org"), ["192.0.2.3"]);
    await run(`${apply("theirs")} --base ${await run("revision")}`);
  });

  await t.test("a server's own file that is only old is no trouble", async () => {
    appendFileSync(path("theirs/azimuth.yaml"), "# A later revision.\n");
    await run(apply("theirs"));
    await run("reload");
    assert.doesNotMatch((await server.callHere("troubles")).out, /other than node/);
  });

  await t.test("each fresh clone applies, and a clone that lacks a merge does not", async () => {
    await run("export main --checkout");
    for (const line of ["init", "add --all", "commit -m export"]) git("main", line);
    for (const job of ["first", "second"]) {
      addHost("main/org", job);
      git("main", "commit -am edit");
      git(".", `clone main ${job}`);
      await run(apply(job));
      assert.equal(git(job, "status --short"), "");
    }
    addHost("first/net", "late");
    git("first", "commit -am edit");
    await fails(apply("first"), /Pull commit/);
    const commit = git("main", "rev-parse --short=12 HEAD").trim();
    assert.match(await run("history"), RegExp(`COMMIT\\n.* ${commit}\\n`));

    await run("export main --force");
    assert.equal(git("main", "status --short"), "");

    // An edit that is not committed is in no clone.
    addHost("second/org", "loose");
    await run(apply("second"));
    await fails(apply("main"), OUTDATED);
  });

  await t.test("a folder applies again after its rollout was withdrawn", async () => {
    addHost("second/org", "staged");
    await run(`${apply("second")} --staged --stages 5`);
    await run("rollout abort");
    await run(apply("second"));
  });

  await t.test("apply names the options of node that it ignores", async () => {
    appendFileSync(path("second/azimuth.yaml"), "node:\n  keepPriorities: true\n");
    const { err } = await server.callHere(`${apply("second")} --dry-run`);
    assert.match(err, /not applied: node\.keepPriorities\./);
  });

  await t.test("an edit of an included file reaches a zone that the API has changed", async () => {
    await untilPasses("it takes changes", () => run("record add example.org api A 192.0.2.7"));
    await run("export later --checkout");
    replace("later/spf.inc", "-all", "mx -all");
    await run(apply("later"));
    assert.deepEqual(await server.ask("example.org", "TXT"), ['"v=spf1 mx -all"']);
    assert.deepEqual(await server.ask("api.example.org"), ["192.0.2.7"]);
  });

  await t.test("the API refuses data that it would store differently", async () => {
    const cases = {
      CAA: "0 issue letsencrypt.org;accounturi=https://ca.example/1",
      MX: "10 mail",
      CNAME: "@",
      TXT: '"say "hi" there"',
    };
    for (const [type, text] of Object.entries(cases)) {
      const url = `http://localhost/api/v1/zones/example.org/records/new.example.org/${type}`;
      const reply = await httpRequest(url, "PUT", path("state/control.sock"), { data: [text] });
      assert.equal(reply.status, 400, type);
    }
  });

  await t.test("a clone of hand-written files that lacks a merge is refused", async () => {
    await run("export hand");
    replace("hand/azimuth.yaml", /^#.*\n/gm, "");
    addHost("hand/org", "one");
    for (const line of ["init", "add --all", "commit -m start"]) git("hand", line);
    await run(`${apply("hand")} --force --base ${await run("revision")}`);
    git(".", "clone hand stale");
    addHost("hand/org", "two");
    git("hand", "commit -am edit");
    await run(apply("hand"));
    assert.equal(git("hand", "status --short"), "");

    addHost("stale/org", "three");
    await fails(apply("stale"), /Pull commit/);
  });

  await t.test("a stale copy of hand-written files outside git is refused", async () => {
    const generate = (folder: string): void => replace(`${folder}/azimuth.yaml`, /^#.*\n/gm, "");
    for (const name of ["ann", "bob"])
      cpSync(path("hand"), path(name), { recursive: true, filter: (one) => !one.endsWith(".git") });
    addHost("ann/org", "ann");
    await run(`${apply("ann")} --base ${await run("revision")}`);
    assert.match(server.read("ann/azimuth.yaml"), /^# azimuth revision/);

    addHost("bob/org", "bob");
    await fails(apply("bob"), OUTDATED);
    assert.deepEqual(await server.ask("ann.example.org"), ["192.0.2.9"]);

    generate("ann");
    addHost("ann/org", "generated");
    await run(apply("ann"));

    await run(`rollback ${Number(await run("revision")) - 1} --yes --force`);
    await fails(apply("ann"), OUTDATED);
    generate("ann");
    await fails(apply("ann"), OUTDATED);
  });

  await t.test("a backup that lacks a key fails, and replaces no other", async () => {
    await run("backup all.tar");
    const whole = readFileSync(path("all.tar"));
    const [key] = globSync(path("state/dnssec/example.net/*.pem"));
    renameSync(key, path("moved.pem"));

    await fails("backup all.tar --force", /all\.tar\.incomplete has .*It lacks \S+\.pem/s);
    assert.ok(readFileSync(path("all.tar")).equals(whole));
  });
});
