// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import {
  chmodSync,
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  unlinkSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { collectSharedFiles } from "../../../../src/cluster/client.ts";
import { saveDownload } from "../../../../src/features/export/download.ts";
import { exportFiles } from "../../../../src/features/export/export.ts";
import { writeExport } from "../../../../src/features/export/folder.ts";
import { chooseServerConfig } from "../../../../src/runtime/terminal/config-path.ts";
import { withCheckoutLine } from "../../../../src/state/config/checkout.ts";
import { writeFormat } from "../../../../src/state/files/format.ts";
import { formatRevisionStamp, treeText } from "../../../../src/state/revision/revision.ts";
import { createFolder } from "../../../support/control.ts";

const ZONE = "$TTL 60\n@ SOA ns.invalid. a 1 60 60 600 60\n@ NS ns.invalid.\n";
const NODE = `node:
  name: ns1
  cluster: { servers: { ns1: "127.0.0.1:5301" }, certificate: c, key: k, ca: c }
`;

const INLINE_KEY = `keys:\n  k:\n    secret: ${btoa("secret".repeat(6))}\n`;
const CHECKOUT = { checkout: true };

function createDownload(files: Readonly<Record<string, string>>, removed: readonly string[] = []) {
  const rows = Object.entries({ "azimuth.yaml": "zones: {}\n", ...files }).map(([path, text]) => {
    return { path, data: Buffer.from(text).toString("base64") };
  });
  return { revision: 1, resources: 0, zones: 0, warnings: [], removed, files: rows };
}

test("the checkout of a revision gives that revision again, with its geofeed", (t) => {
  const { folder, write } = createFolder(t);
  const revision = {
    "azimuth.yaml":
      "# Ours.\nmaps: { world: { default: EU, geofeeds: [feed.csv, own.csv] } }\nzones: { a.example: { file: a } }\n",
    a: ZONE,
    "feed.csv": "192.0.2.0/24,DE\n",
  };
  for (const [path, text] of Object.entries(revision)) write(`state/cluster/config/${path}`, text);
  writeFormat(join(folder, "state"));
  write("state/cluster/loaded", formatRevisionStamp(3, treeText(new Map())));
  write("own.csv", "198.51.100.0/24,US\n");
  write("k", "a private key");

  const report = exportFiles(write("azimuth.yaml", NODE), join(folder, "out"), false, CHECKOUT);
  assert.ok("config" in report, JSON.stringify(report));
  assert.equal(report.revision, 3);
  assert.deepEqual(readdirSync(join(folder, "out")).sort(), Object.keys(revision).sort());

  const shared = collectSharedFiles(report.config);
  assert.ok("files" in shared);
  const texts = shared.files.map(({ path, octets }) => [path, Buffer.from(octets).toString()]);
  assert.deepEqual(Object.fromEntries(texts), revision);
});

test("a geofeed that is being written is not left out of a checkout", (t) => {
  const { folder, write } = createFolder(t);
  const maps = "maps: { world: { default: EU, geofeeds: [feed.csv] } }\n";
  const config = write("azimuth.yaml", `${maps}zones: {}\n`);
  const feed = openSync(write("feed.csv", "192.0.2.0/24,DE\n"), "a");
  const writer = spawn("sleep", ["60"], { stdio: ["ignore", feed, "ignore"] });
  t.after(() => writer.kill());
  closeSync(feed);

  const report = exportFiles(config, join(folder, "out"), false, CHECKOUT);
  assert.match(report.error, /feed\.csv: a program still has it open for writing/);
});

test("a download writes nothing outside its folder, or into .git", (t) => {
  const { folder, write } = createFolder(t);
  const out = join(folder, "out");
  const outside = write("outside/file", "untouched");
  write("out/.git/config", "");
  symlinkSync(join(folder, "outside"), join(out, "link"));

  for (const path of ["../outside/file", outside, ".git/config", "a/.GIT/x", "link/file"]) {
    for (const download of [createDownload({ [path]: "x" }), createDownload({}, [path])])
      assert.match(saveDownload(download, out).error, /nothing was written/, path);
  }
  assert.match(saveDownload({ files: 7 }, out).error, /cannot be read/);
  assert.equal(readFileSync(outside, "utf8"), "untouched");
  assert.deepEqual(readdirSync(out).sort(), [".git", "link"]);
});

test("a download removes the files of deleted zones, and no others", (t) => {
  const { folder, write } = createFolder(t);
  const [gone, readme] = [write("zones/gone.zone", ZONE), write("README.md", "")];
  assert.ok("config" in saveDownload(createDownload({}, ["zones/gone.zone"]), folder));
  assert.deepEqual([gone, readme].map(existsSync), [false, true]);
});

test("a download does not replace the configuration of a server", (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", NODE);
  write("state/store.db", "");
  assert.match(saveDownload(createDownload({}), folder).error, /a server on this machine/);
  assert.equal(readFileSync(config, "utf8"), NODE);
});

test("in a checkout, commands find the installed server, or ask for one", (t) => {
  const { folder, write } = createFolder(t);
  const path = write("azimuth.yaml", withCheckoutLine("zones: {}\n"));
  const choose = (exists: (file: string) => boolean) =>
    chooseServerConfig({ folder, exists }, undefined);
  assert.deepEqual(
    choose(() => true),
    { path: "/etc/azimuth/azimuth.yaml" },
  );
  assert.match(choose((file) => file === path).error, /is a checkout .*: name a server/);

  write("azimuth.yaml", withCheckoutLine(NODE));
  assert.deepEqual(
    choose(() => true),
    { path },
  );
});

test("a local export follows only links that stay in the checkout", (t) => {
  const { folder, write } = createFolder(t);
  const config = write("azimuth.yaml", `${NODE}zones: { a.example: { file: zones/a } }\n`);
  write("zones/a", ZONE);
  const [outside, inside] = [write("outside/a", "untouched"), write("out/dns/a", "")];
  const [out, link] = [join(folder, "out"), join(folder, "out/zones")];
  symlinkSync(outside, join(out, ".azimuth.yaml.tmp"));

  symlinkSync("../outside", link);
  assert.match(
    exportFiles(config, out, true, CHECKOUT).error,
    /nothing was written.*zones is a link/,
  );
  assert.ok(!existsSync(join(out, "azimuth.yaml")));

  unlinkSync(link);
  symlinkSync("dns", link);
  assert.ok("config" in exportFiles(config, out, true, CHECKOUT));
  assert.equal(readFileSync(inside, "utf8"), ZONE);
  assert.equal(readFileSync(outside, "utf8"), "untouched");
});

test("a download replaces the link to a geofeed that a local export has made", (t) => {
  const { folder, write } = createFolder(t);
  const feed = write("server/feed.csv", "untouched");
  write(
    "out/azimuth.yaml",
    `${NODE}maps: { w: { default: EU, geofeeds: [feed.csv] } }\nzones: {}\n`,
  );
  symlinkSync(feed, join(folder, "out/feed.csv"));

  assert.ok("config" in saveDownload(createDownload({ "feed.csv": "new" }), join(folder, "out")));
  assert.equal(readFileSync(join(folder, "out/feed.csv"), "utf8"), "new");
  assert.equal(readFileSync(feed, "utf8"), "untouched");
});

test("an export keeps the node section of a file that names the server's state folder", (t) => {
  const { folder, write } = createFolder(t);
  const node = `${NODE}  state: ${join(folder, "state")}\n`;
  const text = `${node}  requireForce: true\nzones: {}\n`;
  const live = write("live/azimuth.yaml", text);
  write("state/azimuth.log", "");

  const copy = write("copy/azimuth.yaml", `${node}zones: {}\n`);
  assert.ok("config" in exportFiles(copy, join(folder, "live"), true));
  assert.ok(readFileSync(live, "utf8").endsWith(`revision.\n${text}`));

  const other = write("other/azimuth.yaml", `${NODE}zones: {}\n`);
  assert.match(
    exportFiles(other, join(folder, "live"), true, CHECKOUT).error,
    /a server on this machine/,
  );
  assert.ok(readFileSync(live, "utf8").endsWith(`revision.\n${text}`));
});

test("a checkout does not replace a server's file whose section node has a syntax error", (t) => {
  const { folder, write } = createFolder(t);
  const text = `node:\n  state: ${join(folder, "state")}\n  listen: ["*:53"\nzones: {}\n`;
  const live = write("live/azimuth.yaml", text);
  write("state/azimuth.log", "");

  const other = write("other/azimuth.yaml", `${NODE}zones: {}\n`);
  const { error } = exportFiles(other, join(folder, "live"), true, CHECKOUT);
  assert.match(error, /a server on this machine/);
  assert.equal(readFileSync(live, "utf8"), text);
});

test("a replaced file keeps its mode, whatever the umask", (t) => {
  const { folder, write } = createFolder(t);
  const replaced = write("out/azimuth.yaml", "# Old.\nzones: {}\n");
  chmodSync(replaced, 0o666);

  const config = write("azimuth.yaml", `${NODE}zones: {}\n`);
  assert.ok("config" in exportFiles(config, join(folder, "out"), true, CHECKOUT));
  assert.doesNotMatch(readFileSync(replaced, "utf8"), /Old/);
  assert.equal(statSync(replaced).mode & 0o777, 0o666);
});

test("secrets stay out of a checkout, also in comments, and a whole export warns of them", (t) => {
  const { folder, write } = createFolder(t);
  const [present, former] = ["present", "former"].map((word) => btoa(word.repeat(6)));
  const keys = `keys:\n  k: { name: k.example, algorithm: hmac-sha256, secret: "${present}" }\n  # old: { secret: "${former}" }, older: { secret: ${former} }\n  # Sent as ${present}. The secret: ask us.\n`;
  const config = write("azimuth.yaml", `${NODE}${keys}zones: {}\n`);

  const report = exportFiles(config, join(folder, "out"), false, CHECKOUT);
  assert.ok("config" in report, JSON.stringify(report));
  const checkout = readFileSync(report.config, "utf8");
  assert.deepEqual([checkout.includes(present), checkout.includes(former)], [false, false]);
  assert.match(checkout, /The secret: ask us/);
  assert.match(String(exportFiles(config, folder, true).warnings), /has TSIG secrets/);
});

test("an export on a server has the node section, secrets and links", (t) => {
  const { folder, write } = createFolder(t);
  const text = `${NODE}${INLINE_KEY}zones: {}\n`;
  write("k", "a private key");

  const report = exportFiles(write("azimuth.yaml", text), join(folder, "out"), false);
  assert.ok("config" in report, JSON.stringify(report));
  assert.equal(readFileSync(report.config, "utf8").replace(/^# azimuth revision 0 .*\n/, ""), text);
  assert.deepEqual(report.links, [join(folder, "out/k")]);
});

test("a checkout remains a checkout, also when a single server exports into it", (t) => {
  const { folder, write } = createFolder(t);
  const config = write("ns1.yaml", `node: { name: ns1 }\n${INLINE_KEY}zones: {}\n`);
  const checkout = write("out/azimuth.yaml", withCheckoutLine("zones: {}\n"));

  assert.ok("config" in exportFiles(config, join(folder, "out"), true));
  assert.deepEqual(readdirSync(join(folder, "out")), ["azimuth.yaml"]);
  assert.match(readFileSync(checkout, "utf8"), /secret: kept-on-servers/);
  assert.doesNotMatch(readFileSync(checkout, "utf8"), /^node:/m);
});

test("a checkout does not replace the file from which it is made", (t) => {
  const { folder, write } = createFolder(t);
  const text = `${INLINE_KEY}zones: {}\n`;
  const config = write("azimuth.yaml", text);

  assert.match(exportFiles(config, folder, true, CHECKOUT).error, /configuration of this server/);
  assert.equal(readFileSync(config, "utf8"), text);
});

test("a folder that cannot be made ends the export with the reason", () => {
  const content = { text: "", files: new Map(), removed: [] };
  const write = () => writeExport("/proc/nobody/azimuth.yaml", content, 0o644);
  assert.throws(write, /cannot create the folder \/proc\/nobody/);
});
