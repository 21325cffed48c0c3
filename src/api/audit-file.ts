// SPDX-License-Identifier: Apache-2.0
/**
 * The audit log: one line of JSON for each change, in files of the state folder.
 *
 * Why not the server log: its destination and level are the operator's choice, and it holds much
 * else. The audit log is complete, and can be shown without knowing where logs go.
 *
 * Invariants
 *   D1  A file is only appended to. Full files are rotated: they get a number, and the file with
 *       the highest number is deleted.
 *   D2  A line that was cut off by a crash is skipped. Other lines stay readable.
 */
import { appendFileSync, readFileSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { AuditDocument } from "../control/documents.ts";

export interface AuditFile {
  /** Throws what the file system says. */
  append(entry: AuditDocument): void;
  /** At most `limit`, the newest, oldest first. */
  last(limit: number): readonly AuditDocument[];
}

export interface AuditBounds {
  /** Octets of one file. */
  readonly sizeMax: number;
  /** Full files that are kept beside the one in use. */
  readonly oldMax: number;
}

export const AUDIT_NAME = "audit.jsonl";
/** Together some hundred thousand changes. */
const BOUNDS: AuditBounds = { sizeMax: 4 * 1024 * 1024, oldMax: 9 };

const LINE_END = 10;

export function openAuditFile(
  folder: string,
  { sizeMax, oldMax }: AuditBounds = BOUNDS,
): AuditFile {
  const fileOf = (age: number): string =>
    join(folder, age === 0 ? AUDIT_NAME : AUDIT_NAME.replace(".", `.${age}.`));
  const rotate = (): void => {
    rmSync(fileOf(oldMax), { force: true });
    for (let age = oldMax - 1; age >= 0; age -= 1) {
      const isThere = statSync(fileOf(age), { throwIfNoEntry: false }) !== undefined;
      if (isThere) renameSync(fileOf(age), fileOf(age + 1));
    }
  };
  let isWhole = false;
  return {
    append(entry) {
      const { size } = statSync(fileOf(0), { throwIfNoEntry: false }) ?? { size: 0 };
      if (size >= sizeMax) rotate();
      // What a process before this one has left may end within a line (D2).
      else if (!isWhole && size > 0 && readFileSync(fileOf(0)).at(-1) !== LINE_END) {
        appendFileSync(fileOf(0), "\n");
      }
      isWhole = false;
      appendFileSync(fileOf(0), `${JSON.stringify(entry)}\n`, { mode: 0o600 });
      isWhole = true;
    },
    last(limit) {
      let found: readonly AuditDocument[] = [];
      for (let age = 0; age <= oldMax && found.length < limit; age += 1) {
        found = [...read(fileOf(age)), ...found];
      }
      return found.slice(-limit);
    },
  };
}

function read(file: string): readonly AuditDocument[] {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch {
    return [];
  }
  return text.split("\n").flatMap((line) => {
    try {
      return [JSON.parse(line) as AuditDocument];
    } catch {
      return [];
    }
  });
}
