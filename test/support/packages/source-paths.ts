// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a source file in another checkout. Up to 0.5.0, the folders of `src` were not grouped into parts,
 * and most files of `bench` were not in folders.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";

/** The former paths that are more than the present one without its part. */
const FORMER_PATHS = {
  "bench/steering/learning/": "bench/learning/",
  "bench/zones/million-": "bench/million/",
  "src/reconciler/core/": "src/reconcile/",
  "src/state/config/file-bounds.ts": "src/system/file-bounds.ts",
  "src/steering/rules/": "src/steer/",
};

/** The folders of `bench` whose files were at its top. */
const BENCH_SUBJECT =
  /^bench\/(?:answers|changes|dnssec|memory|restarts|steering|support|transfers|zones)\//;

/** The absolute path in `checkout` of what has `path` here. It does not exist if the checkout lacks the file. */
export function locateSource(checkout: string, path: string): string {
  if (existsSync(join(checkout, path))) return join(checkout, path);

  const renamed = Object.entries(FORMER_PATHS).find(([present]) => path.startsWith(present));
  if (renamed !== undefined) return join(checkout, path.replace(...renamed));
  if (BENCH_SUBJECT.test(path)) return join(checkout, path.replace(BENCH_SUBJECT, "bench/"));
  return join(checkout, path.replace(/^src\/(?!features\/|cluster\/)[^/]+\//, "src/"));
}

export const hasSource = (checkout: string, path: string): boolean =>
  existsSync(locateSource(checkout, path));
