// SPDX-License-Identifier: Apache-2.0
/**
 * A hook that previews an order (order.ts) by a dry run, and repeats the dry run whenever the order
 * changes.
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { apiCall, FORCED_OPERATIONS, type QueryOf } from "../../../base/common/api.ts";
import type { ForcedResult, ForcedStatus } from "../../../state/documents/documents.ts";
import { CLUSTER_SCOPE, errorToRefusal, type Refusal, request } from "../data/client.ts";
import type { Action, Order } from "./order.ts";

export function buildOrderCall(
  subject: string,
  { action, terms }: Order,
  more: Omit<QueryOf<"drain">, "subject">,
  ifMatch?: string,
) {
  return apiCall(FORCED_OPERATIONS[action], { query: { subject, ...terms, ...more }, ifMatch });
}

export interface Preview {
  readonly action: Action;
  readonly result: ForcedResult;
  /** All forced states just before the dry run, and their ETag. */
  readonly states: readonly ForcedStatus[];
  readonly tag: string;
  /** UNIX time in milliseconds. */
  readonly atMs: number;
}

interface PreviewState {
  /**
   * The path of the last request that ended, with a preview or an error; "" while a request is
   * running.
   */
  readonly path: string;
  /** The last successful preview. After an error it belongs to an earlier order. */
  readonly preview: Preview | null;
  readonly error: Refusal | null;
}

const TYPING_MS = 300;

export function usePreview(subject: string, order: Order) {
  const dryRun = buildOrderCall(subject, order, { dryRun: true, ...CLUSTER_SCOPE });
  const { path } = dryRun;
  const [state, setState] = useState<PreviewState>({ path: "", preview: null, error: null });
  const latestRequest = useRef(0);

  /** Fetches a new preview. Returns null if that fails, or if the order has changed meanwhile. */
  const ask = async (): Promise<Preview | null> => {
    latestRequest.current += 1;
    const thisRequest = latestRequest.current;
    setState((old) => ({ ...old, path: "" }));

    try {
      const { data: states, tag } = await request(apiCall("listForced"));
      const { data: result } = await request(dryRun);
      if (thisRequest !== latestRequest.current) return null;
      const preview = { action: order.action, result, states, tag, atMs: Date.now() };
      setState({ path, preview, error: null });
      return preview;
    } catch (error) {
      if (thisRequest === latestRequest.current)
        setState((old) => ({ ...old, path, error: errorToRefusal(error) }));
      return null;
    }
  };

  useEffect(() => {
    const timer = setTimeout(ask, state.preview?.action === order.action ? TYPING_MS : 0);
    return () => {
      clearTimeout(timer);
      latestRequest.current += 1;
    };
  }, [path]);

  const isAnswered = state.path === path;
  const error = isAnswered ? state.error : null;
  return { preview: state.preview, error, isCurrent: isAnswered && error === null, ask };
}
