// SPDX-License-Identifier: Apache-2.0
/** Which versions of the system's libraries a binary needs. The loader refuses it on a system with older ones. */
import { run } from "./run.ts";

/** Those of RHEL 8, the oldest system for Node.js. docs/install.md promises it. */
const OLDEST = { GLIBC: "2.28", GLIBCXX: "3.4.25", CXXABI: "1.3.11" } as const;

type Library = keyof typeof OLDEST;

/** From the chapter "ABI Policy and Guidelines" of the manual of libstdc++. */
const GCC_BY_GLIBCXX: Readonly<Record<string, string>> = {
  "3.4.25": "8",
  "3.4.26": "9.1",
  "3.4.27": "9.2",
  "3.4.28": "9.3",
  "3.4.29": "11",
  "3.4.30": "12",
  "3.4.31": "13.1",
  "3.4.32": "13.2",
  "3.4.33": "14",
};
const LATER_GCC = "15";

const { compare: compareVersions } = new Intl.Collator("en", { numeric: true });

/** No lower than the oldest supported one. */
function findNeededVersion(files: readonly string[], library: Library): string {
  const listing = run("readelf", ["--version-info", "--wide", ...files]);
  const found = Array.from(
    listing.matchAll(new RegExp(`Name: ${library}_([\\d.]+)`, "g")),
    ([, version]) => version!,
  );
  return [OLDEST[library], ...found].sort(compareVersions).at(-1)!;
}

export function assertPortable(file: string): void {
  for (const [library, oldest] of Object.entries(OLDEST)) {
    const needed = findNeededVersion([file], library as Library);
    if (needed !== oldest)
      throw new Error(
        `${file} needs ${library}_${needed}, but the oldest supported system has ${oldest}`,
      );
  }

  if (/\((RPATH|RUNPATH)\)/.test(run("readelf", ["--dynamic", file])))
    throw new Error(`${file} looks for libraries in a folder of the machine that built it`);
}

/** For the field Depends. */
export function listDebianLibraries(files: readonly string[]): string {
  const gcc = GCC_BY_GLIBCXX[findNeededVersion(files, "GLIBCXX")] ?? LATER_GCC;
  return `libc6 (>= ${findNeededVersion(files, "GLIBC")}), libstdc++6 (>= ${gcc})`;
}
