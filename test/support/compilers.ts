// SPDX-License-Identifier: Apache-2.0
/** The real compilers, with a promise for each build. */
import type { TestContext } from "node:test";
import { createCompilers } from "../../src/reconciler/compile/compilers.ts";
import type { ZoneResult } from "../../src/reconciler/compile/zone.ts";
import type { Zone } from "../../src/steering/resource/types.ts";

export function openCompilers(t: TestContext, entry: URL, jobMs?: number) {
  const compilers = createCompilers(entry, jobMs);
  t.after(() => compilers.close());
  const jobOf = (zone: Zone) => ({ ...zone, known: null });
  const usual = {
    isUrgent: true,
    backlog: 0,
    ownSizeMax: 0,
    common: () => ({}),
    isCommon: () => true,
  };
  const buildAll = (zones: readonly Zone[], options = {}): Promise<ZoneResult[]> => {
    const builds = [];
    const results = zones.map((zone) => new Promise((done) => builds.push({ zone, done })));
    compilers.build(builds, { ...usual, jobOf, ...options });
    return Promise.all(results);
  };
  const build = async (zone: Zone, options = {}) => (await buildAll([zone], options))[0]!;
  return { compilers, build, buildAll };
}
