// SPDX-License-Identifier: Apache-2.0
/** What the token of the reader may do. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { CallerDocument } from "../../../state/documents/documents.ts";

export const Caller = createContext<CallerDocument | null>(null);

/** The shell draws no view before it knows the caller. */
export const useCaller = (): CallerDocument => useContext(Caller)!;

/** Tests an `operationId` of the OpenAPI description. */
export function useMay(): (operation: string) => boolean {
  const { operations } = useCaller();
  return (operation) => operations.includes(operation);
}
