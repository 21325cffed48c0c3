// SPDX-License-Identifier: Apache-2.0
/**
 * Finds and loads the C++ addon, or returns the reason why there is none. Its exports are declared
 * in native-addon.ts, and native-pump.ts opens its UDP pump.
 *
 * Invariants
 *   A1  Everything works without an addon: the result is then `null` and a reason, never an
 *       exception.
 *   A2  If an addon has another layout, only its fingerprint is read. Its other functions would
 *       read the wrong octets.
 *   A3  Only typed arrays are passed to the addon; some versions of Node refuse a bare
 *       SharedArrayBuffer.
 *   A4  Nothing is loaded that is neither in this package nor in the one for its platform.
 *
 * `AZIMUTH_NATIVE=off` disables the addon, and a path in that variable loads exactly that file.
 * Other side: native/src/addon/addon.cc.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import {
  ADDON_PATHS,
  locateAddon,
  openAddon,
  PLATFORM_PACKAGE,
} from "../../base/system/addon-file.ts";
import type { NativeAddon } from "./native-addon.ts";

/** The loaded addon, or the reason why there is none. */
export type LoadedNative =
  | { readonly addon: NativeAddon; readonly file: string }
  | {
      readonly addon: null;
      readonly reason: string;
      /** An addon exists but is refused, and the operator may assume that it is in use. */
      readonly isRefused?: true;
    };

/** Loads the addon. `choice` is the value of AZIMUTH_NATIVE. Each thread loads for itself. */
export function loadNative(choice = process.env["AZIMUTH_NATIVE"] ?? ""): LoadedNative {
  if (choice === "off") return { addon: null, reason: "AZIMUTH_NATIVE=off is set" };

  const file = locateAddon(choice);
  if (file === null) {
    return { addon: null, reason: explainMissingAddon(import.meta.dirname) };
  }

  const opened = openAddon(file);
  if (opened.kind === "unloadable")
    return refuseAddon(`${file} cannot be loaded: ${opened.reason}`);
  if (opened.kind === "other-layout")
    return refuseAddon(`${file} was built for another version of the program: ${describeRemedy()}`);
  return checkAddon(opened.kind === "open" ? opened.exported : {}, file);
}

/** Builds the result for an addon that exists but cannot be used. */
export function refuseAddon(reason: string): LoadedNative {
  return { addon: null, reason, isRefused: true };
}

/** Tells the operator how to get an addon of this version. */
function describeRemedy(): string {
  return canBuild(import.meta.dirname)
    ? "run npm run build:native"
    : `install ${PLATFORM_PACKAGE} in the version of azimuth-dns`;
}

/** Only a checkout has the build script. */
function canBuild(folder: string): boolean {
  return existsSync(join(folder, "../../../scripts/build-native.ts"));
}

function explainMissingAddon(folder: string): string {
  if (!canBuild(folder)) {
    return `the package ${PLATFORM_PACKAGE} is not installed`;
  }
  const builtAddon = `${ADDON_PATHS[0]} (created by npm run build:native)`;
  return `neither ${builtAddon} nor the package ${PLATFORM_PACKAGE} exists`;
}

/** Accepts a module only if it has every export. */
function checkAddon(exported: Partial<NativeAddon>, file: string): LoadedNative {
  const { layoutFingerprint, cpuAt, pinThread, slabSize, slowAt, slowMax, Pump, Kernel } = exported;
  const { layMemory, packShard, sendNotice, startProgram, trimMemory, waitForRuns, Xdp } = exported;
  const { Sessions, StreamPump, signEcdsa, stampFiles, verifyImage, ZoneCompiler } = exported;
  const { createMemoryFile, detachLink, emptyLink, IcmpSocket, QuerySockets, readRecords } =
    exported;
  const { sendDatagram } = exported;

  if (
    typeof layoutFingerprint !== "function" ||
    typeof cpuAt !== "function" ||
    typeof pinThread !== "function" ||
    typeof trimMemory !== "function" ||
    typeof slabSize !== "number" ||
    typeof slowAt !== "number" ||
    typeof slowMax !== "number" ||
    typeof Pump !== "function" ||
    typeof Sessions !== "function" ||
    typeof StreamPump !== "function" ||
    typeof IcmpSocket !== "function" ||
    typeof QuerySockets !== "function" ||
    typeof Kernel !== "function" ||
    typeof layMemory !== "function" ||
    typeof packShard !== "function" ||
    typeof sendDatagram !== "function" ||
    typeof sendNotice !== "function" ||
    typeof createMemoryFile !== "function" ||
    typeof detachLink !== "function" ||
    typeof emptyLink !== "function" ||
    typeof signEcdsa !== "function" ||
    typeof startProgram !== "function" ||
    typeof stampFiles !== "function" ||
    typeof readRecords !== "function" ||
    typeof ZoneCompiler !== "function" ||
    typeof verifyImage !== "function" ||
    typeof waitForRuns !== "function" ||
    typeof Xdp !== "function"
  ) {
    return refuseAddon(
      `${file} is not the addon of this program, or it is too old: ${describeRemedy()}`,
    );
  }

  return {
    addon: {
      layoutFingerprint,
      cpuAt,
      pinThread,
      trimMemory,
      slabSize,
      slowAt,
      slowMax,
      Pump,
      Sessions,
      StreamPump,
      IcmpSocket,
      QuerySockets,
      Kernel,
      layMemory,
      packShard,
      verifyImage,
      sendDatagram,
      sendNotice,
      createMemoryFile,
      detachLink,
      emptyLink,
      signEcdsa,
      startProgram,
      stampFiles,
      readRecords,
      ZoneCompiler,
      waitForRuns,
      Xdp,
    },
    file,
  };
}
