// SPDX-License-Identifier: Apache-2.0
/** Explains an answer from the table in force; src/reload/explainer.ts does the work. */
import type { ExplainDocument, ExplainQuery } from "../../control/documents.ts";
import { defineService, type Service } from "../../reload/service.ts";
import { currentRoot } from "../../table/publish.ts";

export interface ExplainService extends Service {
  /** The document, or why there is none. */
  explain(query: ExplainQuery): ExplainDocument | { readonly error: string };
}

export const service = defineService(
  "explain",
  ({ memory, explainer }): ExplainService => ({
    explain: (query) =>
      currentRoot(memory.control) === 0
        ? { error: "no table is in force yet" }
        : explainer().explain(query),
  }),
);
