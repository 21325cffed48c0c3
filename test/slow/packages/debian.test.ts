// SPDX-License-Identifier: Apache-2.0
/** What the Debian package contains. pop.test.ts installs it. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { NOTICES } from "../../../scripts/gen/notices.ts";
import { run } from "../../../scripts/release/run.ts";
import { verbs } from "../../../src/app/cli/verbs.ts";
import { buildDebianPackage } from "../../machine/packages.ts";

const ROOT = join(import.meta.dirname, "../../..");
const tools = ["dpkg-deb", "strip", "man"];
const missing = tools.filter((name) => spawnSync(name, ["--version"]).status !== 0);
const skip = missing.length > 0 && `missing: ${missing.join(", ")}`;

const folder = mkdtempSync(join(tmpdir(), "azimuth-debian-test-"));
const unpacked = join(folder, "unpacked");

const readPacked = (path: string): string => readFileSync(join(unpacked, path), "utf8");
const readSource = (path: string): string => readFileSync(join(ROOT, path), "utf8");

before(async () => {
  if (!skip) run("dpkg-deb", ["--raw-extract", await buildDebianPackage(), unpacked]);
});
after(() => rmSync(folder, { recursive: true, force: true }));

test("the man page has every command and option, and passes groff without warnings", {
  skip,
}, () => {
  const env = {
    ...process.env,
    MANPATH: join(unpacked, "usr/share/man"),
    MANWIDTH: "100",
    LC_ALL: "C.UTF-8",
  };
  const { stdout, stderr } = spawnSync("man", ["--warnings", "azimuth"], { env, encoding: "utf8" });
  assert.equal(stderr, "");

  const page = stdout.replace(/\s+/g, " ");
  for (const { name, options, examples } of verbs) {
    const texts = [
      `azimuth ${name}`,
      ...options.map(({ flags }) => flags),
      ...examples.map(({ line }) => line),
    ];
    for (const text of texts) assert.ok(page.includes(text), text);
  }
});

test("the package has completions, alert rules and the dashboard", { skip }, () => {
  const complete = `. usr/share/bash-completion/completions/azimuth
    COMP_WORDS=(azimuth expla) COMP_CWORD=1; _azimuth; echo $COMPREPLY`;
  assert.equal(run("bash", ["-c", complete], unpacked), "explain\n");
  assert.match(readPacked("usr/share/zsh/vendor-completions/_azimuth"), /^#compdef azimuth/);
  assert.match(
    readPacked("usr/share/fish/vendor_completions.d/azimuth.fish"),
    /complete -c azimuth/,
  );

  for (const name of ["prometheus-alerts.yaml", "grafana-dashboard.json"])
    assert.equal(readPacked(`usr/share/azimuth/${name}`), readSource(`deploy/${name}`));
});

test("the copyright file covers Azimuth, third-party code and Node.js", { skip }, () => {
  const copyright = readPacked("usr/share/doc/azimuth/copyright");
  assert.ok(copyright.startsWith(readSource("LICENSE")));
  assert.ok(copyright.includes(readSource(NOTICES)));
  assert.match(copyright, /Node\.js is licensed for use as follows.*- V8, located at/s);
});

test("the threads of a server have code caches", { skip }, () => {
  const caches = readdirSync(join(unpacked, "usr/lib/azimuth/package/dist/.cache")).join();
  for (const thread of ["control", "udp", "stream", "failover"])
    assert.match(caches, new RegExp(`workers-${thread}-`));
});

test("each file but the configuration has its checksum", { skip }, async () => {
  const listing = run("dpkg-deb", ["--contents", await buildDebianPackage()]);
  assert.match(listing, /^drwxr-xr-x .* \.\/\n/);

  const checked = run("md5sum", ["--check", "DEBIAN/md5sums"], unpacked).trim().split("\n");
  assert.equal(checked.length, listing.match(/^[-h]/gm)!.length - 1);
});
