// SPDX-License-Identifier: Apache-2.0
/** Which servers there are, in the order in which they run and stand in tables. */
import { spawnSync } from "node:child_process";
import { accessSync, constants, existsSync } from "node:fs";
import { join } from "node:path";
import { logLine, ROOT } from "../../support/kit.ts";
import { BEFORE, compileProgram } from "../../support/server.ts";
import type { PeerServer } from "../kinds.ts";
import { searchPath } from "../process.ts";
import { azimuths } from "./azimuth.ts";
import { bare, bareDgram } from "./bare.ts";
import { bind } from "./bind.ts";
import { gdnsd } from "./gdnsd.ts";
import { knot } from "./knot.ts";
import { nsd } from "./nsd.ts";
import { pdnsBind, pdnsGeoip } from "./pdns.ts";
import { yadifa } from "./yadifa.ts";

/** `launcher`: bin/azimuth.mjs of the compiled program. */
export function allServers(launcher: string): readonly PeerServer[] {
  const peers = [nsd, knot, gdnsd, yadifa, bind, pdnsBind, pdnsGeoip];
  return [bare, ...azimuths(launcher), ...peers, bareDgram];
}

export const SERVER_NAMES: readonly string[] = allServers("").map(({ name }) => name);

export interface Chosen {
  readonly servers: readonly PeerServer[];
  /** Why the others cannot run here. */
  readonly leftOut: Readonly<Record<string, string>>;
}

/**
 * The servers of these names that can run here, with Azimuth compiled into `folder`. The name `before` is
 * azimuth-native of the built checkout that the variable BENCH_BEFORE names, and is ignored without it.
 */
export function chooseServers(folder: string, names: readonly string[]): Chosen {
  const unknown = names.find((name) => name !== "before" && !SERVER_NAMES.includes(name));
  if (unknown !== undefined) throw new Error(`${unknown} is none of ${SERVER_NAMES.join(", ")}`);
  const hasOurs = names.some((name) => name.startsWith("azimuth-"));
  const launcher = hasOurs ? compileAzimuth(join(folder, "program")) : "";
  const wanted = allServers(launcher).filter(({ name }) => names.includes(name));
  if (BEFORE && names.includes("before")) {
    const [native] = azimuths(compileProgram(join(folder, "before"), BEFORE));
    wanted.push({ ...native!, name: "before", doc: "azimuth-native of another checkout" });
  }
  const leftOut: Record<string, string> = {};
  for (const server of wanted) {
    const reason = whyNot(server);
    if (reason === null) continue;
    leftOut[server.name] = reason;
    logLine(`left out: ${server.name}, ${reason}; scripts/install-peers.sh installs other servers`);
  }
  return { servers: wanted.filter(({ name }) => !(name in leftOut)), leftOut };
}

/** The program as it is installed, with its addon beside it. Returns its launcher. */
function compileAzimuth(folder: string): string {
  const build = spawnSync(process.execPath, [join(ROOT, "scripts/build-native.ts")], {
    encoding: "utf8",
  });
  if (build.status !== 0) logLine(`the addon could not be built: ${build.stdout}${build.stderr}`);
  return compileProgram(folder);
}

/** Why a server cannot run here, or null. */
export function whyNot(server: PeerServer): string | null {
  const missing = server.programs.find((program) => findProgram(program) === null);
  if (missing !== undefined) {
    return `${missing} is not installed (Debian packages ${server.packages.join(" ")})`;
  }
  for (const [file, from] of Object.entries(server.files ?? {})) {
    if (!existsSync(file)) {
      return `${file} is missing${from === "" ? "" : ` (Debian package ${from})`}`;
    }
  }
  return null;
}

/** Path of a program, looked for where Debian puts servers, too. */
export function findProgram(name: string): string | null {
  for (const folder of searchPath().split(":")) {
    const file = join(folder, name);
    try {
      accessSync(file, constants.X_OK);
      return file;
    } catch {
      // Not here.
    }
  }
  return null;
}
