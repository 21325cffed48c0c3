// SPDX-License-Identifier: Apache-2.0
/**
 * Makes the Debian package: the program with its Node.js, the systemd units, a first configuration.
 *
 *   npm run package:deb -- <folder>                     writes azimuth_<version>-1_<architecture>.deb
 *   npm run package:deb -- <folder> --revision 2        the second package of the same version
 *   npm run package:deb -- <folder> --compress none     quickly, for a test
 *   npm run package:deb -- <folder> --node <folder> --addon <file>    with these binaries, of any platform
 *
 * Node.js comes along because the one of Debian is too old. deploy/debian has the scripts that dpkg runs.
 */
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { gzipSync } from "node:zlib";
import { completionScript, type Shell, shells } from "../src/app/cli/completion.ts";
import { verbGroups, verbs } from "../src/app/cli/verbs.ts";
import { listSystemdFiles } from "../src/features/setup/units.ts";
import { NOTICES } from "./gen/notices.ts";
import { listDebianLibraries } from "./release/libraries.ts";
import { makeManPage } from "./release/man-page.ts";
import { run } from "./release/run.ts";

const ROOT = join(import.meta.dirname, "..");
const SCRIPTS = join(ROOT, "deploy/debian");
/** Of the compiled program: packages that scripts/compile.mjs leaves outside. */
const PACKAGES = ["piscina", "wasmoon", "@ip-location-db/geo-whois-asn-country-mmdb"];
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };
const DOCS = ["README.md", "CHANGELOG.md", NOTICES, "docs"];
/** Not among the documents, which minimal systems do not install. */
const MONITORING = ["prometheus-alerts.yaml", "grafana-dashboard.json"];
const COMPLETIONS: Readonly<Record<Shell, string>> = {
  bash: "usr/share/bash-completion/completions/azimuth",
  zsh: "usr/share/zsh/vendor-completions/_azimuth",
  fish: "usr/share/fish/vendor_completions.d/azimuth.fish",
};

interface Manifest {
  readonly version: string;
  readonly description: string;
  /** Of a package of Node.js. */
  readonly cpu?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

const manifestOf = (folder: string): Manifest =>
  JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    revision: { type: "string", default: "1" },
    compress: { type: "string", default: "xz" },
    node: {
      type: "string",
      default: join(ROOT, `node_modules/node/node_modules/node-linux-${process.arch}`),
    },
    addon: { type: "string" },
  },
});
const [folder, ...rest] = positionals;
if (folder === undefined || rest.length > 0) {
  console.error(
    "use: package-debian.ts <folder> [--revision <number>] [--compress <method>] [--node <folder> --addon <file>]",
  );
  process.exit(2);
}
// Each folder of the package gives its mode to the one that it is unpacked into, also the root.
process.umask(0o022);
const stage = mkdtempSync(join(tmpdir(), "azimuth-debian-"));
try {
  chmodSync(stage, 0o755);
  const version = `${manifestOf(ROOT).version}-${values.revision}`;
  const { cpu = process.arch } = manifestOf(values.node);
  const architecture = ARCHITECTURES[cpu] ?? cpu;
  const program = join(stage, "usr/lib/azimuth/package");

  stageProgram(program, version);
  const binaries = stageBinaries(program);
  // The server may not write its code caches. A Node.js of another platform cannot make them here.
  if (cpu === process.arch)
    run(binaries[0]!, ["scripts/warm-cache.ts", join(program, "bin/azimuth.mjs")]);
  stageSystem(stage);
  stageControl(stage, version, architecture, binaries);

  mkdirSync(folder, { recursive: true });
  const file = join(resolve(folder), `azimuth_${version}_${architecture}.deb`);
  run("dpkg-deb", ["--root-owner-group", `-Z${values.compress}`, "--build", stage, file]);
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
  run(process.execPath, ["scripts/compile.mjs", join(program, "dist")]);
  for (const name of PACKAGES) copyPackage(name, join(program, "node_modules"));
}

/** Gives their files. */
function stageBinaries(program: string): string[] {
  const node = join(program, "node_modules/node/bin/node");
  // No hard link: tar fails if another build links the same file meanwhile.
  cpSync(join(values.node, "bin/node"), node);

  const built = join(ROOT, "native/build/azimuth.node");
  if (values.addon === undefined && !existsSync(built)) {
    console.error("without the addon: npm run build:native builds it");
    return [node];
  }

  const addon = join(program, "native/prebuilt/azimuth.node");
  cpSync(values.addon ?? built, addon);
  if (values.addon === undefined) run("strip", ["--strip-unneeded", addon]);
  return [node, addon];
}

/** With what it depends on. */
function copyPackage(name: string, to: string): void {
  const from = join(ROOT, "node_modules", name);
  if (existsSync(join(to, name))) return;
  cpSync(from, join(to, name), { recursive: true });
  for (const each of Object.keys(manifestOf(from).dependencies ?? {})) copyPackage(each, to);
}

/** Command, units, configuration and manual. */
function stageSystem(stage: string): void {
  const put = (path: string, text: string | Uint8Array, mode = 0o644): void => {
    mkdirSync(dirname(join(stage, path)), { recursive: true });
    writeFileSync(join(stage, path), text);
    chmodSync(join(stage, path), mode);
  };
  const read = (path: string): string => readFileSync(resolve(ROOT, path), "utf8");

  put("usr/bin/azimuth", read("deploy/debian/azimuth"), 0o755);
  put("etc/azimuth/azimuth.yaml", read("deploy/debian/azimuth.yaml"));
  mkdirSync(join(stage, "etc/azimuth/keys"), { mode: 0o700 });
  const place = { command: ["/usr/bin/azimuth"], manualFolder: "/usr/share/doc/azimuth" };
  for (const { path, text, mode } of listSystemdFiles(ROOT, place))
    put(`lib/systemd/${path}`, text, mode);
  put("usr/lib/sysctl.d/30-azimuth.conf", read("deploy/debian/30-azimuth.conf"));

  for (const name of MONITORING) put(`usr/share/azimuth/${name}`, read(`deploy/${name}`));
  for (const shell of shells)
    put(COMPLETIONS[shell], completionScript(shell, { verbs, groups: verbGroups }));

  const { version, description } = manifestOf(ROOT);
  put("usr/share/man/man1/azimuth.1.gz", gzipSync(makeManPage(version, description), { level: 9 }));
  const manual = join(stage, "usr/share/doc/azimuth");
  for (const path of DOCS) cpSync(join(ROOT, path), join(manual, path), { recursive: true });
  const ofNode = resolve(values.node, "LICENSE");
  put("usr/share/doc/azimuth/copyright", ["LICENSE", NOTICES, ofNode].map(read).join("\n\n"));
}

function stageControl(
  stage: string,
  version: string,
  architecture: string,
  binaries: readonly string[],
): void {
  const control = join(stage, "DEBIAN");
  mkdirSync(control);
  for (const name of ["postinst", "prerm", "postrm"]) {
    cpSync(join(SCRIPTS, name), join(control, name));
    chmodSync(join(control, name), 0o755);
  }
  writeFileSync(join(control, "conffiles"), "/etc/azimuth/azimuth.yaml\n");
  writeFileSync(join(control, "md5sums"), listChecksums(stage));

  const { description } = manifestOf(ROOT);
  const { DEBFULLNAME = "The Azimuth developers", DEBEMAIL = "azimuth@localhost" } = process.env;
  const fields = {
    Package: "azimuth",
    Version: version,
    Architecture: architecture,
    Maintainer: `${DEBFULLNAME} <${DEBEMAIL}>`,
    "Installed-Size": sizeOf(stage),
    Section: "net",
    Priority: "optional",
    Depends: `adduser, ${listDebianLibraries(binaries)}`,
    Recommends: "init-system-helpers, iproute2, systemd",
    Description: `${description}\n It steers clients by health, distance, load and weights.`,
  };
  const lines = Object.entries(fields).map(([key, value]) => `${key}: ${value}\n`);
  writeFileSync(join(control, "control"), lines.join(""));
}

/** For `dpkg --verify` and debsums. dpkg has its own checksums of the files in /etc. */
function listChecksums(stage: string): string {
  return run(
    "sh",
    ["-c", "find lib usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum"],
    stage,
  );
}

/** KiB. */
function sizeOf(path: string): string {
  return run("du", ["-sk", path]).split("\t")[0]!;
}
