// SPDX-License-Identifier: Apache-2.0
/**
 * Selects the kernel and the pump of this process, and the log message about them.
 *
 * The main thread decides once and passes the result to the others, because threads that decide for
 * themselves could differ. The environment overrides the configuration, so the addon can be ruled
 * out as a cause of problems by a restart, without an edit: `AZIMUTH_KERNEL` and `AZIMUTH_PUMP`
 * take the values of the options, `AZIMUTH_NATIVE=off` disables the addon.
 *
 * Invariants
 *   D1  The server always works: without an addon, or with one of another layout, it uses the
 *       TypeScript kernel and node:dgram, and logs the reason once, not in every thread.
 */

import type { LoadedNative } from "../../runtime/dataplane/native.ts";
import type { DataPlane } from "../../runtime/dataplane/threads.ts";
import type { NodeConfig } from "../../state/config/node.ts";

/** One line for the log. */
export interface Note {
  readonly level: "info" | "warn";
  readonly text: string;
}

export interface Choice {
  readonly dataPlane: DataPlane;
  readonly notes: readonly Note[];
}

type Wanted = Pick<NodeConfig, "kernel" | "pump" | "udp">;
type Environment = Readonly<Record<string, string | undefined>>;

/** Chooses; `native` is what loading the addon gave, `env` the environment of the process. */
export function chooseDataPlane(wanted: Wanted, native: LoadedNative, env: Environment): Choice {
  const notes: Note[] = [];
  const kernel = wantedOf("AZIMUTH_KERNEL", ["auto", "native", "ts"], wanted.kernel, env, notes);
  const pump = wantedOf("AZIMUTH_PUMP", ["auto", "native", "dgram"], wanted.pump, env, notes);
  const can = native.addon !== null;
  const dataPlane: DataPlane = {
    kernel: can && kernel !== "ts" ? "native" : "ts",
    pump: can && pump !== "dgram" ? "native" : "dgram",
  };
  if (!can && (kernel !== "ts" || pump !== "dgram")) {
    const isExpected = kernel === "native" || pump === "native" || native.isRefused === true;
    const level = isExpected ? "warn" : "info";
    notes.push({
      level,
      text: `the C++ addon is not used, only the slower TypeScript code: ${native.reason}`,
    });
  } else {
    notes.push({ level: "info", text: `kernel ${dataPlane.kernel}, pump ${dataPlane.pump}` });
  }
  const unheard = dataPlane.pump === "native" ? [] : nativeOnly(wanted.udp);
  if (unheard.length > 0) {
    const text = `ignored options of node.udp: ${unheard.join(", ")}. They need the C++ addon, with node.pump set to auto or native`;
    notes.push({ level: "warn", text });
  }
  return { dataPlane, notes };
}

/** A word of the environment, if it says one that is known; else that of the configuration. */
function wantedOf<T extends string>(
  name: string,
  words: readonly T[],
  configured: T,
  env: Environment,
  notes: Note[],
): T {
  const said = env[name] ?? "";
  if (said === "") return configured;
  const word = words.find((one) => one === said);
  if (word !== undefined) return word;
  notes.push({ level: "warn", text: `${name} is ignored: it must be one of ${words.join(", ")}` });
  return configured;
}

/** Options that only the native pump has, as far as they ask for something. */
function nativeOnly({ pin, spread, busyPollMicros, spinMicros }: Wanted["udp"]): string[] {
  const asked = { pin, spread: spread !== "hash", busyPollMicros, spinMicros };
  return Object.entries(asked).flatMap(([key, value]) => (value ? [key] : []));
}
