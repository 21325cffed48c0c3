// SPDX-License-Identifier: Apache-2.0
/**
 * The registry of features: one line for each folder here. README.md has the steps for a new one.
 *
 * `npm run gen` writes one list of imports for each part to gen/, so the control thread loads no
 * commands.
 */

import type { Uses } from "../reconciler/service-host/service.ts";

/**
 * Services are created and called in this order. A feature comes after the features whose services
 * it uses.
 */
export const features = [
  "webhooks",
  "opentelemetry",
  "status",
  "memory",
  "overload",
  "impact",
  "drain",
  "acme",
  "anycast",
  "probes",
  "verdicts",
  "what-if",
  "strategies",
  "latency",
  "measuring",
  "resources",
  "cluster",
  "databases",
  "discovery",
  "alias",
  "zones",
  "undo",
  "tokens",
  "sessions",
  "dnssec",
  "takeover",
  "catalogs",
  "powerdns",
  "transfers",
  "resolve",
  "shares",
  "explain",
  "redirect",
  "overview",
  "steering",
  "troubles",
  "setup",
  "upgrade",
  "recovery",
  "import",
  "compare",
  "export",
] as const;

export type Feature = (typeof features)[number];

const onlyForApi = (): boolean => false;

/**
 * The features whose services load late, and what each is needed for. All of them load at the first
 * connection to the API, and from the start with a cluster or OpenTelemetry.
 */
export const lateFeatures = {
  anycast: ({ node }) => Boolean(node.anycast),
  verdicts: ({ hasSteering }) => hasSteering,
  strategies: ({ node, hasSteering }) => hasSteering || node.strategiesFolder !== null,
  latency: ({ hasSteering }) => hasSteering,
  measuring: ({ hasSteering }) => hasSteering,
  cluster: ({ node }) => Boolean(node.cluster),
  databases: ({ node, hasSteering }) => hasSteering || (node.databases ?? []).length > 0,
  undo: onlyForApi,
  explain: onlyForApi,
  redirect: onlyForApi,
  steering: onlyForApi,
  export: onlyForApi,
} satisfies { [F in Feature]?: (uses: Uses) => boolean };

/**
 * The parts that a feature may have. Each is a file of that name in its folder, which exports a
 * constant of that name: `export const commands` in `src/features/acme/commands.ts` becomes an
 * element of `commands` in `src/features/gen/commands.ts`. The importer of a list gives it its type.
 */
export const featureParts = ["service", "routes", "commands"] as const;

export type FeaturePart = (typeof featureParts)[number];
