// SPDX-License-Identifier: Apache-2.0
/** All routes of the API, with paths that lead to something in the cluster of cluster/guarded.ts. */
import assert from "node:assert/strict";
import { routes } from "../../src/app/api/routes.ts";
import { dialectRows } from "../../src/features/powerdns/rows.ts";
import type { RouteRow } from "../../src/runtime/http/route.ts";

export const everyRoute: readonly RouteRow[] = [...routes, ...dialectRows];

const PARAMETERS: Readonly<Record<string, readonly string[]>> = {
  probe: ["pushed"],
  address: ["192.0.2.99"],
  kind: ["probes", "pools", "TSIG-ALLOW-DNSUPDATE"],
  id: ["web", "example.org."],
  pool: ["web"],
  endpoint: ["a"],
  server: ["nobody"],
  revision: ["1", "2", "3", "latest"],
  digest: ["0".repeat(64)],
  database: ["feed"],
  source: ["list"],
  zone: ["example.org"],
  name: ["a.example.org"],
  type: ["A"],
  change: ["1"],
  session: ["none"],
  user: ["nobody"],
  policy: ["web"],
  key: ["inline.", "filed.", "made.", "1"],
};

/** The path of a route with each combination of values. `own` replaces the usual values of a parameter. */
export function listPaths({ path }: Pick<RouteRow, "path">, own: typeof PARAMETERS = {}): string[] {
  const [, name] = /:(\w+)/.exec(path) ?? [];
  if (name === undefined) return [path];

  assert.ok(PARAMETERS[name], `add values for the parameter ${name} of ${path}`);
  return (own[name] ?? PARAMETERS[name]).flatMap((value) =>
    listPaths({ path: path.replace(`:${name}`, value) }, own),
  );
}
