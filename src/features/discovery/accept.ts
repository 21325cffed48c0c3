// SPDX-License-Identifier: Apache-2.0
/**
 * Implements `azimuth source accept`. When the list of a source suddenly shrinks, the missing
 * targets are held: they stay in service. This file ends that hold. If another server makes the
 * lookup, it marks the hold as accepted in the store, and waits for that server.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Host } from "../../reconciler/service-host/service.ts";
import { putLookupHead } from "../../state/store/lookup-rows.ts";
import type { Answers } from "./answers.ts";
import type { Looker } from "./looker.ts";

const WAIT_MS = 15_000;
const POLL_MS = 50;

/** Resolves with null once nothing is held any more, and otherwise with the reason. */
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
      return { transaction: { reads: [], writes: [putLookupHead(key, state, stored.writer)] } };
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
