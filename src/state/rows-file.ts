// SPDX-License-Identifier: Apache-2.0
/** Reads files of the state folder that are a list of rows in JSON. */
import { existsSync } from "node:fs";
import { readRegular } from "../system/file.ts";

/** The list `name` of a file; a text says why it cannot be used, and null that there is no file. */
export function readRows(
  file: string,
  name: string,
  sizeMax: number,
): readonly unknown[] | string | null {
  if (!existsSync(file)) return null;
  const octets = readRegular(file, sizeMax);
  if (typeof octets === "string") return octets;
  try {
    const rows: unknown = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(octets))[
      name
    ];
    return Array.isArray(rows) ? rows : `the file has no list of ${name}`;
  } catch {
    return "the file is not complete JSON";
  }
}
