// SPDX-License-Identifier: Apache-2.0
/**
 * Scans all services for their symptoms: every few seconds, after a change of state, and for a
 * request. A scan only records when each symptom began. The texts and the affected clients are
 * computed only for a request.
 */
import { reasonOf } from "../../base/common/reason.ts";
import { version } from "../../base/system/version.ts";
import { impactService } from "../../reconciler/impact/service.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { finishInSlices } from "../../runtime/http/work-queue.ts";
import type { Symptoms } from "../../state/documents/symptom.ts";
import { logReadProblem } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { findAffectedClients } from "./clients.ts";
import { watchCounters } from "./counters.ts";
import { watchDisk } from "./disk.ts";
import { createEarlierTraffic } from "./earlier.ts";
import { readOnsets, TROUBLES_FILE_NAME, writeOnsets } from "./file.ts";
import { listTroubles } from "./list.ts";
import { createOnsets, type Onsets } from "./onsets.ts";
import type { TroublesDocument } from "./schemas.ts";
import { listSteeringSymptoms } from "./steering.ts";

export interface Watch {
  tick(): void;
  /** Makes the next scan come sooner, because a state has changed. */
  hurry(): void;
  /** Returns the troubles. `mayRead` limits them to some zones; null is for all. */
  list(mayRead: ((zone: string) => boolean) | null): Promise<TroublesDocument>;
  close(): Promise<void>;
}

/**
 * The pause between two scans, in milliseconds: a minimum, and an addition for each step (symptom
 * or pause) of the last scan. `calm` is the usual one, `hurried` applies after a change of state,
 * and `asked` to a request.
 */
const PAUSES = {
  calm: [5000, 1],
  hurried: [500, 0.2],
  asked: [0, 0.2],
} as const;
const WRITE_MS = 10_000;

export function createWatch(host: Host): Watch {
  const { loop, services, data, log, now } = host;
  const { core } = loop;
  const { traffic } = services.get(impactService);
  const earlier = createEarlierTraffic(core, traffic);
  const listCounterSymptoms = watchCounters(host);
  const listDiskSymptoms = watchDisk(host.stateFolder);
  const saved = readOnsets(host.stateFolder);
  logReadProblem(asWarnings(host), TROUBLES_FILE_NAME, saved);
  const onsets = createOnsets({ saved: new Map(saved.rows), trafficOf: earlier.of });
  const writes = saveOnsets(host, onsets, saved.rows.length > 0);

  const openedAt = now();
  let [scannedAt, steps, isHurried] = [Number.NEGATIVE_INFINITY, 0, false];
  let runningScan: Promise<void> | null = null;

  const isDue = ([minimumMs, perStepMs]: readonly [number, number]): boolean =>
    now() >= scannedAt + minimumMs + perStepMs * steps;

  const scan = async (): Promise<void> => {
    isHurried = false;
    try {
      const lists = [
        listSteeringSymptoms(core),
        listCounterSymptoms(),
        listDiskSymptoms(),
        ...(await services.symptoms()),
      ];
      steps = await finishInSlices(onsets.note(chain(lists), Date.now(), now() - openedAt));
      earlier.remember(now());
    } finally {
      [scannedAt, runningScan] = [now(), null];
    }
  };

  return {
    tick() {
      writes.tick();
      if (runningScan !== null || !isDue(isHurried ? PAUSES.hurried : PAUSES.calm)) return;
      runningScan = scan();
      runningScan.catch((error) =>
        log.error({ reason: reasonOf(error) }, "a look for troubles failed"),
      );
    },
    hurry() {
      isHurried = true;
    },
    async list(mayRead) {
      // A scan that is under way may have missed the change that the client has just made.
      await runningScan;
      if (isDue(PAUSES.asked)) await (runningScan ??= scan());

      const [server, book] = [data.node.name, onsets.book()];
      let cachedTraffic: Traffic | undefined;
      const troubles = await finishInSlices(
        listTroubles(book, {
          server,
          nowMs: Date.now(),
          mayRead,
          clientsOf: (noted) =>
            findAffectedClients(core, () => (cachedTraffic ??= traffic()), noted, mayRead),
        }),
      );
      // A caller that is limited to zones is not told the version.
      return { server, version: mayRead ? "" : version, isReady: !book.has("not-ready"), troubles };
    },
    close: writes.close,
  };
}

function* chain(lists: readonly Symptoms[]): Symptoms {
  for (const list of lists) yield* list;
}

/** A server that never had a trouble writes no file. */
function saveOnsets(host: Host, onsets: Onsets, hasFile: boolean) {
  let writtenVersion = onsets.version();
  return scheduleWrites({
    name: TROUBLES_FILE_NAME,
    log: asWarnings(host),
    now: host.now,
    intervalMs: () => WRITE_MS,
    isNeeded: () => writtenVersion !== onsets.version(),
    async write() {
      const [currentVersion, rows] = [onsets.version(), onsets.rows()];
      hasFile ||= rows.size > 0;
      if (hasFile) await writeOnsets(host.stateFolder, rows);
      writtenVersion = currentVersion;
    },
  });
}

/** Onsets are for people only, so their loss is no error. */
function asWarnings({ log }: Host) {
  return { error: (details: object, message: string) => log.warn(details, message) };
}
