// SPDX-License-Identifier: Apache-2.0
/** Decides which test files a command runs. Paths are relative to `test`. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { SLOW_UNITS } from "./slow-units.ts";

export const TESTS = join(import.meta.dirname, "..");

/** Whole servers in `npm test`: they start, steer, fail over and sign. */
export const QUICK_SERVERS = ["e2e/quickstart.test.ts", "e2e/dnssec-on.test.ts"];

const isLongOnly = (file: string): boolean => file.startsWith("long/");

function isQuick(file: string): boolean {
  if (QUICK_SERVERS.includes(file)) return true;
  return /^(unit|rfc|fuzz|golden|parity|tidy)\//.test(file) && !SLOW_UNITS.includes(file);
}

function hasLongForm(file: string): boolean {
  const text = readFileSync(join(TESTS, file), "utf8");
  return /support\/(long|seeded|fuzz)\.ts"/.test(text);
}

export const SUITES = {
  quick: isQuick,
  slow: (file: string) => !isQuick(file) && !isLongOnly(file),
  long: (file: string) => isLongOnly(file) || hasLongForm(file),
  unit: (file: string) => /^(unit|rfc)\//.test(file),
};

export function listTestFiles(): string[] {
  return globSync("**/*.test.ts", { cwd: TESTS }).sort();
}

/** The files with `word` in their path, and those that prove a feature with `word` in its name. */
export function findFeatureTests(word: string): string[] {
  const wanted = word.toLowerCase();
  const page = readFileSync(join(TESTS, "../docs/internals/feature-tests.md"), "utf8");
  const rows = page.split("\n").filter((row) => row.split("|")[1]?.toLowerCase().includes(wanted));

  return listTestFiles().filter((file) => {
    const path = `test/${file}`;
    return path.includes(wanted) || rows.some((row) => row.includes(path));
  });
}

/** Words choose among all tests of CI when they follow `npm test`, and narrow any other suite. */
export function selectFiles(suite: keyof typeof SUITES, words: readonly string[]): string[] {
  if (words.length === 0) return listTestFiles().filter(SUITES[suite]);

  const isEligible = suite === "quick" ? (file: string) => !isLongOnly(file) : SUITES[suite];
  const found = words.flatMap((word) => {
    const files = findFeatureTests(word).filter(isEligible);
    if (files.length === 0) throw new Error(`No test file or feature matches "${word}".`);
    return files;
  });
  return [...new Set(found)];
}
