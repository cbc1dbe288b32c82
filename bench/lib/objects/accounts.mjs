/** The application of busy-day.mjs. KVORUM_DIST names another build for its clients and servers, as for the nodes. */
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const DIST = process.env["KVORUM_DIST"] ?? resolve(import.meta.dirname, "../../../dist");

/** @type {typeof import("../../../dist/entries/client.js")} */
const { connect, served, servedContext } = await import(
  pathToFileURL(resolve(DIST, "import/client.js")).href
);

const ORDER_BYTES = 50;

/** @typedef {{ day: number, sends: boolean, awaits: number }} Closing */

class Account {
  logins = 0;
  closings = 0;
  /** @type {{ item: string, cents: number }[]} */
  orders = [];

  /** @param {number} bytes */
  fill(bytes) {
    this.orders = Array.from({ length: bytes / ORDER_BYTES }, (_, cents) => ({
      item: `article ${Math.random()}`,
      cents,
    }));
  }

  logIn() {
    return ++this.logins;
  }

  countClosings() {
    return this.closings;
  }

  /** @param {Closing} closing */
  plan(closing) {
    servedContext().timers.set(closing.awaits > 0 ? "_closeSlowly" : "_close", {
      at: closing.day,
      args: [closing],
    });
  }

  /** @param {Closing} closing */
  async _closeSlowly(closing) {
    await sleep(closing.awaits);
    this._close(closing);
  }

  /** @param {Closing} closing */
  _close({ day, sends }) {
    const context = servedContext();
    this.closings++;
    if (sends) context.send(context.db.reports, String(day)).include();
  }
}

class Report {
  accounts = 0;

  include() {
    this.accounts++;
  }

  count() {
    return this.accounts;
  }
}

const keyspaces = {
  accounts: served(Account, { release: "bench", readOnly: ["countClosings"] }),
  reports: served(Report, { release: "bench", readOnly: ["count"] }),
};

/** @param {string} url */
export const openAccounts = (url) => connect(url, { keyspaces, ensure: true });
