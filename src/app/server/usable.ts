// SPDX-License-Identifier: Apache-2.0
/** Refuses systems on which no server can run. */
import { littleEndian } from "../../serving/table/reader.ts";

/** Systems on which Node.js cannot bind one port in several threads (docs/install.md). */
const UNSUITABLE: Partial<Record<NodeJS.Platform, string>> = { darwin: "macOS", win32: "Windows" };

/** Throws where no server can run: otherwise its threads would fail one after the other. */
export function refuseSystem(platform: NodeJS.Platform, isLittle = littleEndian()): void {
  if (!isLittle) throw new Error("a server needs a little-endian processor, such as x86 or ARM");
  const name = UNSUITABLE[platform];
  if (name === undefined) return;
  throw new Error(
    `a server does not run on ${name}, where threads cannot share a port; use a Linux container`,
  );
}
