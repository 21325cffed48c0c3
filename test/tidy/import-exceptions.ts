// SPDX-License-Identifier: Apache-2.0
/** What may break a rule about imports, each with its reason. */

/** Packages that the core may import: they are pure functions of their arguments. */
export const corePackages: Readonly<Record<string, readonly string[]>> = {
  // Deferred objects, decoding, YAML and caches without a TTL, which several parts share.
  "base/common": ["zod", "@exodus", "js-yaml", "lru-cache"],
  // Shapes of resources, and through them the reference page and the editor's schema.
  "steering/resource": ["zod"],
  // Schemas of the documents of the API. The core itself uses only their types.
  "state/documents": ["zod"],
  // Checks the estimate of demand that another server sends.
  "steering/planning": ["zod"],
  "state/revision": ["zod"],
};

/** The only features that import other features. Code that several need belongs into a part. */
export const featureImports: Readonly<Record<string, readonly string[]>> = {
  // A drain applies to all servers, and a staged revision runs its own strategies.
  "features/cluster": ["features/drain", "features/strategies"],
  // The targets of ALIAS records are lookups like any other.
  "features/alias": ["features/discovery"],
  // Forced states end with their discovered endpoints.
  "features/discovery": ["features/drain"],
  // It passes the reports of browsers on.
  "features/measuring": ["features/latency"],
  // A restore may change the address of the server.
  "features/recovery": ["features/setup"],
  // The prefixes are announced only while the server is ready.
  "features/anycast": ["features/status"],
  // The dialect translates requests for zones, and hides the records of running challenges.
  "features/powerdns": ["features/acme", "features/zones"],
  // An undo is an ordinary change of a zone, and its list has the revisions too.
  "features/undo": ["features/zones", "features/cluster"],
};
