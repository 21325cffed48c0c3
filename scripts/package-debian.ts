// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the Debian package: the program with its Node.js, the systemd units, a first configuration.
 *
 *   npm run package:deb -- <folder>                     writes azimuth_<version>-1_<architecture>.deb
 *   npm run package:deb -- <folder> --revision 2        the second package of the same version
 *   npm run package:deb -- <folder> --compress none     quickly, for a test
 *
 * Node.js comes along because the one of Debian is too old. deploy/debian has the scripts that dpkg runs.
 */
import { spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  globSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { NOTICES } from "./gen/notices.ts";

const ROOT = join(import.meta.dirname, "..");
const SCRIPTS = join(ROOT, "deploy/debian");
/** Of the compiled program: packages that scripts/compile.mjs leaves outside. */
const PACKAGES = ["piscina", "wasmoon", "@ip-location-db/geo-whois-asn-country-mmdb"];
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };
const DOCS = ["README.md", "CHANGELOG.md", NOTICES, "docs"];

type Changes = readonly (readonly [RegExp, string])[];

/** What runs as the user of the package can use the state folder and its control socket. */
const AS_AZIMUTH: Changes = [
  [
    /^DynamicUser=yes\n(User=azimuth\n)?/m,
    "User=azimuth\nGroup=azimuth\nStateDirectoryMode=0700\n",
  ],
];

/** The units of deploy/, which run from a folder in /opt, and what differs in the package. */
const UNITS: Readonly<Record<string, Changes>> = {
  "azimuth.service": [
    ...AS_AZIMUTH,
    [/^WorkingDirectory=.*$/m, "WorkingDirectory=/var/lib/azimuth"],
  ],
  // deploy/debian/azimuth-generator adds the group where it exists.
  "azimuth-announce.service": [...AS_AZIMUTH, [/^#.*\nSupplementaryGroups=bird\n/m, ""]],
  "azimuth-agent.service": [],
};

interface Manifest {
  readonly version: string;
  readonly description: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

const manifestOf = (folder: string): Manifest =>
  JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    revision: { type: "string", default: "1" },
    compress: { type: "string", default: "xz" },
  },
});
const [folder, ...rest] = positionals;
if (folder === undefined || rest.length > 0) {
  console.error("use: package-debian.ts <folder> [--revision <number>] [--compress <method>]");
  process.exit(2);
}
// Each folder of the package gives its mode to the one that it is unpacked into, also the root.
process.umask(0o022);
const stage = mkdtempSync(join(tmpdir(), "azimuth-debian-"));
try {
  chmodSync(stage, 0o755);
  const version = `${manifestOf(ROOT).version}-${values.revision}`;
  const architecture = ARCHITECTURES[process.arch] ?? process.arch;
  stageProgram(join(stage, "usr/lib/azimuth/package"), version);
  stageSystem(stage);
  stageControl(stage, version, architecture);
  mkdirSync(folder, { recursive: true });
  const file = join(resolve(folder), `azimuth_${version}_${architecture}.deb`);
  run("dpkg-deb", "--root-owner-group", `-Z${values.compress}`, "--build", stage, file);
  console.log(file);
} finally {
  rmSync(stage, { recursive: true });
}

/** What postinst puts into service. */
function stageProgram(program: string, version: string): void {
  mkdirSync(join(program, "node_modules/node/bin"), { recursive: true });
  cpSync(join(ROOT, "bin"), join(program, "bin"), { recursive: true });
  for (const name of ["package.json", "LICENSE"]) cpSync(join(ROOT, name), join(program, name));
  writeFileSync(join(program, "version"), `${version}\n`);
  run(process.execPath, join(ROOT, "scripts/compile.mjs"), join(program, "dist"));
  for (const name of PACKAGES) copyPackage(name, join(program, "node_modules"));
  copyBinary(join(ROOT, "node_modules/node/bin/node"), join(program, "node_modules/node/bin/node"));
  const addon = join(ROOT, "native/build/azimuth.node");
  if (!existsSync(addon)) {
    console.error("without the addon: npm run build:native builds it");
    return;
  }
  mkdirSync(join(program, "native/prebuilt"), { recursive: true });
  cpSync(addon, join(program, "native/prebuilt/azimuth.node"));
  run("strip", "--strip-unneeded", join(program, "native/prebuilt/azimuth.node"));
}

/** With what it depends on. */
function copyPackage(name: string, to: string): void {
  const from = join(ROOT, "node_modules", name);
  if (existsSync(join(to, name))) return;
  cpSync(from, join(to, name), { recursive: true });
  for (const each of Object.keys(manifestOf(from).dependencies ?? {})) copyPackage(each, to);
}

/** A link, if both folders are on one disk: it has 120 MB. */
function copyBinary(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch {
    cpSync(from, to);
  }
}

/** Command, units, configuration and manual. */
function stageSystem(stage: string): void {
  const put = (path: string, text: string, mode = 0o644): void => {
    mkdirSync(dirname(join(stage, path)), { recursive: true });
    writeFileSync(join(stage, path), text);
    chmodSync(join(stage, path), mode);
  };
  const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
  put("usr/bin/azimuth", read("deploy/debian/azimuth"), 0o755);
  put("etc/azimuth/azimuth.yaml", read("deploy/debian/azimuth.yaml"));
  mkdirSync(join(stage, "etc/azimuth/keys"), { mode: 0o700 });
  for (const name of Object.keys(UNITS)) put(`lib/systemd/system/${name}`, unitOf(name, read));
  const generator = read("deploy/debian/azimuth-generator");
  put("lib/systemd/system-generators/azimuth-generator", generator, 0o755);
  const manual = join(stage, "usr/share/doc/azimuth");
  for (const path of DOCS) cpSync(join(ROOT, path), join(manual, path), { recursive: true });
  const [ofNode] = globSync("node_modules/node/node_modules/node-*/LICENSE", { cwd: ROOT });
  if (ofNode === undefined) throw new Error("the licence file of Node.js is missing: run npm ci");
  put("usr/share/doc/azimuth/copyright", ["LICENSE", NOTICES, ofNode].map(read).join("\n\n"));
}

function unitOf(name: string, read: (path: string) => string): string {
  const places: Changes = [
    [/^Documentation=file:\/\/\/opt\/azimuth\//m, "Documentation=file:///usr/share/doc/azimuth/"],
    [/^ExecStart=.* \/opt\/azimuth\/bin\/azimuth\.mjs /m, "ExecStart=/usr/bin/azimuth "],
  ];
  return [...places, ...UNITS[name]!].reduce(
    (unit, [line, replacement]) => {
      if (!line.test(unit)) throw new Error(`deploy/${name} has no line ${line.source}`);
      return unit.replace(line, replacement);
    },
    read(`deploy/${name}`),
  );
}

function stageControl(stage: string, version: string, architecture: string): void {
  const control = join(stage, "DEBIAN");
  mkdirSync(control);
  for (const name of ["postinst", "prerm", "postrm"]) {
    cpSync(join(SCRIPTS, name), join(control, name));
    chmodSync(join(control, name), 0o755);
  }
  writeFileSync(join(control, "conffiles"), "/etc/azimuth/azimuth.yaml\n");
  const { description } = manifestOf(ROOT);
  const fields = {
    Package: "azimuth",
    Version: version,
    Architecture: architecture,
    Maintainer: "The Azimuth developers <azimuth@localhost>",
    "Installed-Size": sizeOf(stage),
    Section: "net",
    Priority: "optional",
    Depends: "adduser, libc6 (>= 2.28), libstdc++6 (>= 9)",
    Recommends: "init-system-helpers, systemd",
    Description: `${description}\n It steers clients by health, distance, load and weights.`,
  };
  const lines = Object.entries(fields).map(([key, value]) => `${key}: ${value}\n`);
  writeFileSync(join(control, "control"), lines.join(""));
}

/** KiB. */
function sizeOf(path: string): string {
  return run("du", "-sk", path).split("\t")[0]!;
}

function run(command: string, ...args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: "utf8" });
  if (status !== 0) throw new Error(`${command} failed: ${error?.message ?? stderr}`);
  return stdout;
}
