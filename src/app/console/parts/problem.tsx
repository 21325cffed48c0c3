// SPDX-License-Identifier: Apache-2.0
/**
 * Components for failed and pending requests. `Problem` shows an error of the API. `Await` shows a
 * placeholder or an error until a document has loaded, and then its content.
 */
import type { ComponentChildren } from "preact";
import type { Refusal } from "../data/client.ts";
import type { Loaded } from "../data/documents.ts";

/** With `isBrief` it leaves out the list of reasons. */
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
  // If the server does not answer at all, the shell shows one notice for the whole page.
  const shownError = error?.status === 0 ? null : error;
  return (
    <>
      <Problem error={shownError} />
      {children(data)}
    </>
  );
}
