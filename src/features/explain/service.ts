// SPDX-License-Identifier: Apache-2.0
/** Explains an answer from the table in force; src/service-host/explainer.ts does the work. */
import type {
  ExplainDocument,
  ExplainQuery,
  ExplainRefusal,
  FoundName,
} from "../../documents/documents.ts";
import { finishInSlices } from "../../http/work-queue.ts";
import { served } from "../../planning/state.ts";
import { defineService, type Service } from "../../service-host/service.ts";
import { currentRoot } from "../../table/publish.ts";
import { findNames, type NamesQuery } from "./names.ts";

export interface ExplainService extends Service {
  /** The document, or why there is none. */
  explain(query: ExplainQuery): ExplainDocument | ExplainRefusal;
  steeredNames(query: NamesQuery): Promise<readonly FoundName[]>;
}

export const service = defineService(
  "explain",
  ({ memory, explainer, loop }): ExplainService => ({
    explain: (query) =>
      currentRoot(memory.control) === 0
        ? { error: "the server has not loaded its zones yet: see `azimuth status`" }
        : explainer().explain(query),
    steeredNames: (query) => finishInSlices(findNames(served(loop.core).desired.zones, query)),
  }),
);
