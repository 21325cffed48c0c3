// SPDX-License-Identifier: Apache-2.0
/** Explains an answer from the table in force; src/reconciler/service-host/explainer.ts does the work. */

import { explainChain } from "../../reconciler/service-host/explain-chain.ts";
import { findExplainer } from "../../reconciler/service-host/explainer.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type {
  ExplainDocument,
  ExplainQuery,
  ExplainRefusal,
  FoundName,
} from "../../state/documents/documents.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { findNames, type NamesQuery } from "./names.ts";

export interface ExplainService extends Service {
  /** The document, or why there is none. */
  explain(query: ExplainQuery): ExplainDocument | ExplainRefusal;
  steeredNames(query: NamesQuery): Promise<readonly FoundName[]>;
}

export const service = defineService(
  "explain",
  (host): ExplainService => ({
    explain: (query) =>
      currentRoot(host.memory.control) === 0
        ? { error: "the server has not loaded its zones yet: see `azimuth status`" }
        : explainChain(findExplainer(host), query),
    steeredNames: (query) =>
      finishInSlices(findNames(servingConfiguration(host.loop.core).desired.zones, query)),
  }),
);
