// SPDX-License-Identifier: Apache-2.0
/** The schema for geographic databases that the server updates. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { idField, integer, pathField, text } from "../../../steering/resource/fields.ts";
import { urlField } from "./schema-telemetry.ts";

const databaseFields = deferStrictObject(() => ({
  file: pathField(
    "Path of the database, as in the map that uses it. The server must be allowed to write to its folder. A file whose name ends in `.csv` is a geofeed. Not for `builtin`.",
  ).optional(),
  url: urlField(
    "URL of new versions: an MMDB file, plain, as `.gz` or in a `.tar.gz`. `{secret}` is replaced by the secret, and `{month}` by the month, such as 2026-12. Without a URL, use `azimuth database put` for new versions.",
  ).optional(),
  checksumUrl: urlField(
    "URL of the SHA-256 checksum of the download, in a text or JSON document. If it has not changed, nothing is downloaded.",
  ).optional(),
  user: text({
    max: 255,
    doc: "User name or account ID for `url` and `checksumUrl`; the secret is the password.",
  }).optional(),
  secretFile: pathField(
    "File with the license key, token or password. Read for each download.",
  ).optional(),
  ca: pathField(
    "PEM file with the authorities of an https URL; those of Node.js and the system if not given.",
  ).optional(),
  everyHours: integer({
    min: 1,
    max: 8760,
    unit: "hours",
    doc: "Interval between two checks for a new version.",
  }).default(24),
  maxMovedPercent: integer({
    min: 0,
    max: 100,
    unit: "%",
    doc: "Largest share of a name's clients that a new version may move to other endpoints. A version that moves more is refused.",
  }).default(10),
})).meta({ description: "A geographic database." });

export const databasesField = z.record(idField, databaseFields).default({}).meta({
  description:
    "Geographic databases that the server updates, by name. `builtin: {}` keeps the built-in one current from DB-IP.",
});
