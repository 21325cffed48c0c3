// SPDX-License-Identifier: Apache-2.0
/** What is shown in place of a document that has not come, and after a refusal. */
import type { ComponentChildren } from "preact";
import type { Refusal } from "../data/client.ts";
import type { Loaded } from "../data/documents.ts";

export function Problem({ error, isBrief = false }: { error: Refusal | null; isBrief?: boolean }) {
  if (error === null) return null;
  const reasons = isBrief ? [] : [...new Set(error.reasons)];
  return (
    <div class="notice notice-bad" role="alert">
      <p>{error.message}</p>
      {reasons.length > 0 && (
        <ul>
          {reasons.map((reason) => (
            <li key={reason}>{reason}</li>
          ))}
        </ul>
      )}
    </div>
  );
}

interface AwaitProps<T> {
  readonly of: Loaded<T>;
  readonly children: (data: T) => ComponentChildren;
}

export function Await<T>({ of: { data, error }, children }: AwaitProps<T>) {
  if (data === undefined) {
    return error === null ? <p class="empty loading">Loading…</p> : <Problem error={error} />;
  }
  // The shell says once for all that the server does not answer.
  const own = error?.status === 0 ? null : error;
  return (
    <>
      <Problem error={own} />
      {children(data)}
    </>
  );
}
