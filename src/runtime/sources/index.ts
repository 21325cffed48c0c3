// SPDX-License-Identifier: Apache-2.0
/**
 * Maps each kind of lookup to its source, the function that discovers endpoints and follows their
 * changes. A source's module is imported with the first lookup of its kind.
 */
import type { Lookup, Source } from "../../steering/discovery/types.ts";

export type Sources = {
  readonly [L in Lookup as L["kind"]]?: () => Promise<Source<L>>;
};

export const sources: Sources = {
  host: async () => (await import("./host.ts")).watchHost,
  kubernetes: async () => (await import("./kubernetes/source.ts")).watchKubernetes,
  consul: async () => (await import("./consul.ts")).watchConsul,
  srv: async () => (await import("./srv.ts")).watchSrv,
  file: async () => (await import("./file.ts")).watchFiles,
  url: async () => (await import("./url.ts")).watchUrl,
};
