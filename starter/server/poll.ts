/** The application's rules: a plain class. Its fields are stored, and a call that throws changes nothing. */
import { context, PublicError, served } from "kvorum-client";
import { z } from "zod";
import { RELEASE } from "../release.ts";

export class Poll {
  options = ["Pizza", "Ramen", "Tacos"];
  /** By visitor. No page learns how another has voted, because `results` leaves that out. */
  votes = new Map<string, string>();

  vote(option: string): void {
    if (!this.options.includes(option)) throw new PublicError("There is no such option.");
    this.votes.set(context().caller!.id, option);
  }

  suggest(option: string): void {
    if (this.options.includes(option)) throw new PublicError(`${option} is on the list already.`);
    if (this.options.length >= 20) throw new PublicError("The list is full.");
    this.options.push(option);
  }

  /** All that this visitor's pages get. */
  results(visitor: { id: string }) {
    const votes = [...this.votes.values()];
    return {
      options: this.options.map((name) => ({ name, votes: votes.filter((vote) => vote === name).length })),
      mine: this.votes.get(visitor.id),
    };
  }
}

// A page can send anything, whatever its types say.
const option = z.tuple([z.string().trim().min(1).max(40)]);

export const polls = served(Poll, { schemas: { vote: option, suggest: option }, release: RELEASE });
