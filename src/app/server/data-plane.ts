// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the data plane of this process: the kernel, which computes answers (C++ or TypeScript),
 * and the pump, which receives and sends UDP packets (C++ or node:dgram). It also returns the log
 * messages about that choice.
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

export interface Note {
  readonly level: "info" | "warn";
  readonly text: string;
}

export interface DataPlaneChoice {
  readonly dataPlane: DataPlane;
  readonly notes: readonly Note[];
}

type Wanted = Pick<NodeConfig, "kernel" | "pump" | "udp">;
type Environment = Readonly<Record<string, string | undefined>>;

export function chooseDataPlane(
  wanted: Wanted,
  native: LoadedNative,
  env: Environment,
): DataPlaneChoice {
  const notes: Note[] = [];
  const kernel = readOverride(
    "AZIMUTH_KERNEL",
    ["auto", "native", "ts"],
    wanted.kernel,
    env,
    notes,
  );
  const pump = readOverride("AZIMUTH_PUMP", ["auto", "native", "dgram"], wanted.pump, env, notes);

  const hasAddon = native.addon !== null;
  const dataPlane: DataPlane = {
    kernel: hasAddon && kernel !== "ts" ? "native" : "ts",
    pump: hasAddon && pump !== "dgram" ? "native" : "dgram",
  };

  if (!hasAddon && (kernel !== "ts" || pump !== "dgram")) {
    const isExpected = kernel === "native" || pump === "native" || native.isRefused === true;
    const level = isExpected ? "warn" : "info";
    notes.push({
      level,
      text: `the C++ addon is not used, only the slower TypeScript code: ${native.reason}`,
    });
  } else {
    notes.push({ level: "info", text: `kernel ${dataPlane.kernel}, pump ${dataPlane.pump}` });
  }

  const ignoredOptions = dataPlane.pump === "native" ? [] : listNativeOnlyOptions(wanted.udp);
  if (ignoredOptions.length > 0) {
    const text = `ignored options of node.udp: ${ignoredOptions.join(", ")}. They need the C++ addon, with node.pump set to auto or native`;
    notes.push({ level: "warn", text });
  }
  return { dataPlane, notes };
}

function readOverride<T extends string>(
  name: string,
  words: readonly T[],
  configured: T,
  env: Environment,
  notes: Note[],
): T {
  const value = env[name] ?? "";
  if (value === "") return configured;

  const word = words.find((candidate) => candidate === value);
  if (word !== undefined) return word;
  notes.push({ level: "warn", text: `${name} is ignored: it must be one of ${words.join(", ")}` });
  return configured;
}

function listNativeOnlyOptions({
  pin,
  spread,
  busyPollMicros,
  spinMicros,
}: Wanted["udp"]): string[] {
  const options = { pin, spread: spread !== "hash", busyPollMicros, spinMicros };
  return Object.entries(options).flatMap(([key, value]) => (value ? [key] : []));
}
