// SPDX-License-Identifier: Apache-2.0
/** Asks for the dry run of an order, again whenever the order changes. */
import { useEffect, useRef, useState } from "preact/hooks";
import type { ForcedResult, ForcedStatus } from "../../../state/documents/documents.ts";
import { apiPath, CLUSTER, type Query, type Refusal, refusalOf, request } from "../data/client.ts";
import type { Action, Order } from "./order.ts";

export const FORCED_PATH = apiPath(["forced"]);

export function orderPath(subject: string, { action, terms }: Order, more: Query = {}): string {
  return apiPath(["forced", action], { subject, ...terms, ...more });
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

interface Asked {
  /** The request that was answered last, with a preview or an error. */
  readonly path: string;
  /** The last one that came; after an error it is about an earlier order. */
  readonly preview: Preview | null;
  readonly error: Refusal | null;
}

/** From the last key to the request. */
const TYPING_MS = 300;

export function usePreview(subject: string, order: Order) {
  const path = orderPath(subject, order, { dryRun: true, ...CLUSTER });
  const [asked, setAsked] = useState<Asked>({ path: "", preview: null, error: null });
  const latest = useRef(0);
  /** Null if it has failed, or the order has changed meanwhile. */
  const ask = async (): Promise<Preview | null> => {
    latest.current += 1;
    const own = latest.current;
    setAsked((old) => ({ ...old, path: "" }));
    try {
      const { data: states, tag } = await request<ForcedStatus[]>("GET", FORCED_PATH);
      const { data: result } = await request<ForcedResult>("POST", path);
      if (own !== latest.current) return null;
      const preview = { action: order.action, result, states, tag, atMs: Date.now() };
      setAsked({ path, preview, error: null });
      return preview;
    } catch (error) {
      if (own === latest.current) setAsked((old) => ({ ...old, path, error: refusalOf(error) }));
      return null;
    }
  };
  useEffect(() => {
    const timer = setTimeout(ask, asked.preview?.action === order.action ? TYPING_MS : 0);
    return () => {
      clearTimeout(timer);
      latest.current += 1;
    };
  }, [path]);
  const isAnswered = asked.path === path;
  const error = isAnswered ? asked.error : null;
  return { preview: asked.preview, error, isCurrent: isAnswered && error === null, ask };
}
