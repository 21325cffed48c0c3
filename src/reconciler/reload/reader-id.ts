// SPDX-License-Identifier: Apache-2.0
/**
 * Identifies the reader of a configuration, so that a start knows whether it may trust the saved
 * result of checking the text (last-good.ts).
 */

import { randomUUID } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { availableParallelism, hostname } from "node:os";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { octetsDigest } from "../../state/config/text-digest.ts";

let readerId: string | undefined;

/**
 * Identifies the program, and the facts of the machine that defaults come from. Readers with equal
 * ids get the same configuration from the same text.
 */
export function getReaderId(): string {
  try {
    readerId ??= digestOfReader();
    return readerId;
  } catch {
    // The program was removed, or no descriptor is free. This value equals no other.
    return randomUUID();
  }
}

function digestOfReader(): string {
  // Run from sources, the program is identified by the stamps of the code that reads a
  // configuration. A bundle is identified by the names of its files.
  const program = import.meta.url.endsWith(".ts")
    ? ["state/config", "steering/resource", "steering/geo"].flatMap((folder) =>
        listSourceStamps(`../../${folder}/`),
      )
    : readdirSync(new URL("../../src/shared/", import.meta.url)).sort(); // Each name has a digest.
  return octetsDigest(
    Buffer.from(
      JSON.stringify([program, hostname(), availableParallelism(), defaultCountryFile()]),
    ),
  );
}

function listSourceStamps(path: string): readonly string[] {
  const folder = new URL(path, import.meta.url);
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => {
    const { size, mtimeMs } = statSync(new URL(name, folder));
    return `${name} ${size} ${mtimeMs}`;
  });
}
