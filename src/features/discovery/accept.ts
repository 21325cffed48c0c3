// SPDX-License-Identifier: Apache-2.0
/** Ends the hold of a source, on any server: marks it in the store, and waits for the server that looks up. */
import { setTimeout as pause } from "node:timers/promises";
import type { Host } from "../../reconciler/service-host/service.ts";
import { headWrite } from "../../state/store/lookup-rows.ts";
import type { Answers } from "./answers.ts";
import type { Looker } from "./looker.ts";

const WAIT_MS = 15_000;
const POLL_MS = 50;

/** Resolves with the reason if the hold goes on; null if there is none any more. */
export async function acceptList(
  { store, now }: Pick<Host, "store" | "now">,
  answers: Answers,
  looker: Looker | undefined,
  key: string,
): Promise<string | null> {
  const isHeld = (): boolean => answers.known(key)?.state.hold !== undefined;
  if (!isHeld()) return null;
  if (looker?.own(key)) looker.accept(key);
  else {
    const result = await store.commit(() => {
      const stored = answers.book().lookups.get(key);
      if (stored?.state.hold === undefined) return { declined: null };
      const state = { ...stored.state, hold: { ...stored.state.hold, isAccepted: true as const } };
      return { transaction: { reads: [], writes: [headWrite(key, state, stored.writer)] } };
    });
    if (result.kind === "unavailable") return result.reason;
  }
  const until = now() + WAIT_MS;
  while ((isHeld() || answers.isWaiting()) && now() < until)
    await pause(POLL_MS, null, { ref: false });
  return isHeld()
    ? "the confirmation is recorded, and takes effect with the next answer of the source"
    : null;
}
