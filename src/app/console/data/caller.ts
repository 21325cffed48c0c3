// SPDX-License-Identifier: Apache-2.0
/**
 * Gives components the signed-in user (the caller of the API), and checks which operations that
 * user may call.
 */

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { OperationId } from "../../../base/common/api.ts";
import type { CallerDocument } from "../../../state/documents/documents.ts";

export const Caller = createContext<CallerDocument | null>(null);

/** Never null, because the shell renders no view before the caller is known. */
export const useCaller = (): CallerDocument => useContext(Caller)!;

export function useMay(): (operation: OperationId) => boolean {
  const { operations } = useCaller();
  return (operation) => operations.includes(operation);
}
