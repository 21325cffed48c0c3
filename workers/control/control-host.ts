// SPDX-License-Identifier: Apache-2.0
/**
 * The parts of the control thread, at each stage of their creation by host.ts.
 */
import { createSaver } from "../../src/reconciler/jobs/saver.ts";
import type { ChangedFiles } from "../../src/reconciler/reload/changed-files.ts";
import type { VoucherKeeper } from "../../src/reconciler/reload/table-voucher.ts";
import type { Host, Sources, Thread } from "../../src/reconciler/service-host/service.ts";

/** The host, and the parts of it that only the thread itself uses. */
export interface ControlHost extends Host {
  /** The watcher of the configuration and zone files. */
  readonly files: ChangedFiles;
  /** Saves the table to disk, for the next start. */
  readonly saver: ReturnType<typeof createSaver>;
  /** Tells the next start whether it may answer from that table at once. */
  readonly voucher: VoucherKeeper;
  /** A table was in force when the thread started. */
  readonly servesSaved: boolean;
  /** Resolves as soon as a table is in force. */
  readonly firstTable: Promise<void>;
  /** Applies the configuration again if its catalogs list other zones. */
  readonly checkCatalogs: () => void;
  /** While a forced reload runs, zone files may lose most of their names. */
  readonly forcedReloads: { running: number };
}

/** The parts that exist before the sources. */
export type Basics = Thread & Pick<ControlHost, "memory" | "transitions" | "servesSaved">;
/** The parts that exist before the loop. */
export type WithSources = Basics &
  Sources &
  Pick<ControlHost, "files" | "checkCatalogs" | "forcedReloads">;
