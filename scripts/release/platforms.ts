// SPDX-License-Identifier: Apache-2.0
/** The binaries of each platform, made with the tools of scripts/install-release-tools.sh. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { BUILD, configuring, ROOT } from "../native/cmake.ts";
import { assertPortable } from "./libraries.ts";
import { run } from "./run.ts";

const TOOLS = process.env["AZIMUTH_RELEASE_TOOLS"] ?? "/opt/azimuth-release";

export interface Platform {
  /** As Node.js names it. */
  readonly arch: string;
  /** As compilers and QEMU name it. */
  readonly processor: string;
}

export const PLATFORMS: readonly Platform[] = [
  { arch: "x64", processor: "x86_64" },
  { arch: "arm64", processor: "aarch64" },
];

const nameTarget = ({ processor }: Platform): string => `${processor}-conda-linux-gnu`;
const findTool = (platform: Platform, name: string): string =>
  join(TOOLS, "bin", `${nameTarget(platform)}-${name}`);

export function listMissingTools(): string[] {
  const compilers = PLATFORMS.map((platform) => findTool(platform, "g++"));
  const tools = ["cmake", "make", "readelf", "dpkg-deb", "qemu-aarch64", ...compilers];
  return tools.filter((tool) => spawnSync(tool, ["--version"]).status !== 0);
}

/** Gives its file in `folder`, under the name that scripts/package-native.ts expects. */
export function buildAddon(platform: Platform, folder: string): string {
  const build = join(BUILD, `release-${platform.arch}`);
  const compiler = findTool(platform, "g++");
  mkdirSync(build, { recursive: true });

  // The compiler's own settings add its folder to those in which a program looks for libraries.
  const specs = join(build, "builtin.specs");
  writeFileSync(specs, run(compiler, ["-dumpspecs"]));

  // Old systems lack parts of this C++ library, so the addon has a private copy of what it uses.
  const linking = `-specs=${specs} -pthread -static-libstdc++ -static-libgcc -Wl,--exclude-libs,ALL,--gc-sections`;
  const [cmake, ...options] = configuring(
    build,
    "-DCMAKE_SYSTEM_NAME=Linux",
    `-DCMAKE_SYSTEM_PROCESSOR=${platform.processor}`,
    `-DCMAKE_CXX_COMPILER=${compiler}`,
    `-DCMAKE_MODULE_LINKER_FLAGS=${linking}`,
  );
  run(cmake!, options);
  run("cmake", [
    "--build",
    build,
    "--target",
    "azimuth",
    "--parallel",
    `${availableParallelism()}`,
  ]);

  const addon = join(folder, `azimuth.linux-${platform.arch}-gnu.node`);
  mkdirSync(folder, { recursive: true });
  run(findTool(platform, "strip"), ["--strip-unneeded", "-o", addon, join(build, "azimuth.node")]);
  assertPortable(addon);
  return addon;
}

/** Gives the folder of the Node.js that `npm ci` installs on that platform. Another one's is fetched into `work`. */
export function fetchNode({ arch }: Platform, work: string): string {
  const name = `node-linux-${arch}`;
  let folder = join(ROOT, "node_modules/node/node_modules", name);

  if (!existsSync(folder)) {
    const { version } = JSON.parse(
      readFileSync(join(ROOT, "node_modules/node/package.json"), "utf8"),
    );
    folder = join(work, name);
    mkdirSync(folder);
    const tarball = run("npm", ["pack", "--silent", `${name}@${version}`], folder).trim();
    run("tar", ["-xzf", tarball, "--strip-components=1"], folder);
  }

  assertPortable(join(folder, "bin/node"));
  return folder;
}

/** The command that runs a program of this platform with the oldest supported C library. */
export function emulateOldestSystem(platform: Platform): string[] {
  const sysroot = join(TOOLS, nameTarget(platform), "sysroot");
  const cxxLibrary = run(findTool(platform, "g++"), ["-print-file-name=libstdc++.so.6"]);
  const path = `${join(sysroot, "lib64")}:${dirname(cxxLibrary)}`;

  // The tools are for x64, which needs no emulator.
  if (platform.arch === "x64")
    return [join(sysroot, "lib64/ld-linux-x86-64.so.2"), "--library-path", path];
  return [`qemu-${platform.processor}`, "-L", sysroot, "-E", `LD_LIBRARY_PATH=${path}`];
}
