// SPDX-License-Identifier: Apache-2.0
/**
 * The control thread's part in passing signed zones between servers. A server with private keys
 * offers its signed zones (offers.ts), and a server without them fetches those (intake.ts). The
 * code of each side is loaded when it is first needed, so a cluster without signed zones loads none
 * of it.
 */
import type { Host } from "../../reconciler/service-host/service.ts";
import { KEY_SCOPES } from "../../state/store/key-rows.ts";
import { servedUpTo } from "../../state/store/progress.ts";
import type { Intake } from "./intake.ts";
import { openLine } from "./line.ts";
import type { OwnQuestion, ZonesQuestion } from "./messages.ts";
import type { Offers } from "./offers.ts";

export interface SignedZones {
  /** False while zones that other servers sign may be of an earlier revision. */
  isCurrent(): boolean;
  warnings(): readonly string[];
  tick(): void;
  close(): void;
}

/** `settled` returns the last revision that this server has finished loading. */
export function openSignedZones(host: Host, settled: () => number): SignedZones {
  const { loop, configuration, store, services, now, log } = host;
  const { received } = loop;
  const readOwnStamp = () => ({
    revision: configuration.state.loaded.revision ?? 0,
    version: store.head().version,
  });

  let intake: Intake | null = null;
  const trouble = (): string => (received.any() && intake?.trouble()) || "";

  const readStatus = () => {
    const { revision, version } = readOwnStamp();
    // Lags of failed zones and of keys do not hold back the stamp, because an offer carries the
    // zone's failure and the step of its keys.
    const lagging = services
      .storeLags()
      .filter(({ reason, scope }) => reason === undefined && !scope.startsWith(KEY_SCOPES));
    const stamp = { revision: settled(), version: servedUpTo({ version, lagging }) };
    return { revision, settled: stamp, trouble: trouble() };
  };

  let offers: Offers | null = null;
  const line = openLine<OwnQuestion, ZonesQuestion>(host.stateFolder, async (question) => {
    const { createOffers } = await import("./offers.ts");
    offers ??= createOffers({ loop, now, readStatus });
    return offers.answer(question);
  });

  received.use(async () => {
    const [{ createIntake }, { createSpecReader }] = await Promise.all([
      import("./intake.ts"),
      import("./check.ts"),
    ]);
    intake = createIntake({
      loop,
      ask: line.ask,
      own: readOwnStamp,
      specOf: createSpecReader(store.reader),
      now,
      log,
    });
    return intake;
  });

  return {
    isCurrent: () => !received.any() || intake?.isCurrent() === true,
    warnings: () => (trouble() === "" ? [] : [intake!.warning()]),
    tick() {
      intake?.tick();
      offers?.tick();
    },
    close() {
      intake?.close();
      line.close();
    },
  };
}
