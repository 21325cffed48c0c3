// SPDX-License-Identifier: Apache-2.0
/**
 * The same small zones as files and as zones of the API: the first start, a restart, and memory.
 *
 *     node bench/zones/api-zones.ts [zones] [rounds] [--without-files]
 */
import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Figures, type Place, type Writable, withServer } from "../changes/changes-cost.ts";
import { fillStore, zoneName } from "../changes/changes-sizes.ts";
import { zoneText } from "../changes/writers.ts";
import { keptZones } from "../peers/zone-folders.ts";
import { untilIdle } from "../support/idle.ts";
import {
  inFolder,
  interleave,
  logLine,
  median,
  round,
  storeResults,
  tableText,
} from "../support/kit.ts";
import { compileProgram } from "../support/server.ts";

const [ZONES = 100_000, ROUNDS = 3] = process.argv.slice(2).map(Number);
const HAS_FILES = !process.argv.includes("--without-files");
/** The garbage of a large start is collected some seconds later. Milliseconds. */
const SETTLE_MS = 7000;

async function figuresOf(what: string, one: Writable): Promise<Figures> {
  await untilIdle(one.server.pid);
  await pause(SETTLE_MS);
  const { cpuMs } = await untilIdle(one.server.pid);
  return {
    [`${what} until the first change, ms`]: one.writableMs,
    [`${what}, CPU ms`]: cpuMs,
    [`${what}, longest wait for the control thread, ms`]: one.heldMs,
    [`memory after the ${what}, MiB`]: one.server.rssMiB(),
  };
}

/** `template` has what a first start finds. */
function measure(template: string, rest: Omit<Place, "folder">): Promise<Figures> {
  return inFolder(async (folder) => {
    cpSync(template, folder, { recursive: true });
    const first = await withServer({ ...rest, folder }, (one) => figuresOf("first start", one));
    const again = await withServer({ ...rest, folder }, (one) => figuresOf("restart", one));
    return { ...first, ...again };
  });
}

await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  const apexes = Array.from({ length: ZONES }, (_, i) => zoneName(i).slice(0, -1));
  const path = HAS_FILES ? keptZones(apexes, () => zoneText(1)).path : "";
  const [empty, stored] = [join(folder, "empty"), join(folder, "stored")];
  mkdirSync(empty);
  logLine("writing the store");
  fillStore(stored, 1, ZONES);
  const sides = {
    files: () => measure(empty, { program, resources: `zoneFolders: [${path}]` }),
    api: () => measure(stored, { program, resources: "zones: {}" }),
  };
  const rounds = await interleave(HAS_FILES ? sides : { api: sides.api }, ROUNDS);
  const rows = Object.keys(rounds["api"]![0]!).map((label) => {
    const of = (side: string): number => median(rounds[side]!.map((one) => one[label]!));
    if (!HAS_FILES) return [label, round(of("api"))];
    return [label, round(of("files")), round(of("api")), (of("api") / of("files")).toFixed(2)];
  });
  const title = `${ZONES.toLocaleString("en")} zones`;
  const table = {
    title,
    head: HAS_FILES ? ["", "files", "API", "API ÷ files"] : ["", "API"],
    rows,
  };
  console.log(tableText(table));
  storeResults(
    "api-zones",
    `node bench/zones/api-zones.ts ${ZONES} ${ROUNDS}${HAS_FILES ? "" : " --without-files"}`,
    {
      tables: [table],
      rounds,
    },
  );
});
