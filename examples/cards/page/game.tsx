/** The table as one player sees it. */
import { useEvents, useView } from "kvorum/react";
import { type ReactNode, useState } from "react";
import { type Card, fits, isWild, REACTIONS, type Suit, suitOf, SUITS } from "../rules.ts";
import { app, TABLE, type View } from "./app.ts";
import { Backs, dropped, Face, fanned } from "./cards.tsx";

const SIDES = ["south", "west", "north", "east"];

/** What the page expects of its move. If the table refuses, the card returns to the hand. */
const afterPlaying =
  (card: Card, suit: Suit) =>
  (view: View): View =>
    view.hand.includes(card)
      ? { ...view, hand: view.hand.filter((each) => each !== card), pile: [...view.pile, card], suit }
      : view;

export function Game(): ReactNode {
  const { view, call, optimistic, status, error, pending, present, announce, emit } = useView(
    app.tables,
    TABLE,
  );
  const [eight, setEight] = useState<Card>();
  const [problem, setProblem] = useState("");
  const [reactions, setReactions] = useState<Record<string, { emoji: string; time: number }>>({});
  const react = (emoji: string, player = "nobody"): void =>
    setReactions((all) => ({ ...all, [player]: { emoji, time: Date.now() } }));
  useEvents(app.tables, TABLE, (emoji, from) => react(emoji, from?.visitor.id));

  if (view === undefined || status === "closed" || view.pile.length === 0)
    return (
      <main>
        <p className="middle">{error?.message ?? "Shuffling…"}</p>
      </main>
    );

  const mayMove = view.turn === view.me && !view.isOver && pending === 0;
  const playable = view.hand.filter((card) => mayMove && fits(card, view));
  const move = (reply: Promise<unknown>): void => {
    setProblem("");
    setEight(undefined);
    announce(null);
    reply.catch((error: Error) => setProblem(error.message));
  };
  const play = (card: Card, suit: Suit): void =>
    move(optimistic(afterPlaying(card, suit)).play(view.moves, card, suit));

  const hand = (
    <div className="fan hand" onPointerLeave={() => announce(null)}>
      {view.hand.map((card, at) => (
        <button
          key={card}
          style={fanned(at, view.hand.length)}
          disabled={!playable.includes(card)}
          onPointerEnter={() => announce(at)}
          onClick={() => (isWild(card) ? setEight(card) : play(card, suitOf(card)))}
        >
          <Face card={card} />
        </button>
      ))}
    </div>
  );

  return (
    <main data-status={status} data-over={view.isOver}>
      {view.seats.map(({ player, name, cards, wins }, at) => {
        const side = SIDES.at(at - Math.max(0, view.me));
        const reaction = reactions[player ?? ""];
        const lifted = present.find(({ visitor }) => visitor.id === player)?.state;
        return (
          <section key={at} className={`seat ${side}`} aria-current={at === view.turn}>
            {at === view.me ? hand : <Backs count={cards} lifted={lifted} />}
            <h2>
              {name} <small>{at === view.me ? "you" : player === null && "bot"}</small>{" "}
              {wins > 0 && `★ ${wins} `}
              {at === view.turn && player !== null && !view.isOver && (
                <small role="timer">{view.secondsLeft} s</small>
              )}
            </h2>
            {reaction && (
              <span key={reaction.time} className="reaction">
                {reaction.emoji}
              </span>
            )}
          </section>
        );
      })}

      <div className="middle">
        <p className="news" aria-live="polite">
          {view.news}
        </p>
        <div className="row">
          <button className="card back" disabled={!mayMove} onClick={() => move(call.draw(view.moves))}>
            <span>Draw</span>
          </button>
          <div className="pile">
            {view.pile.map((card) => (
              <Face key={card} card={card} style={dropped(card)} />
            ))}
            <span className="suit" data-suit={view.suit} title="The suit to follow">
              {view.suit}
            </span>
          </div>
        </div>
        <div className="prompt" aria-live="polite">
          {eight !== undefined && playable.includes(eight)
            ? SUITS.map((suit) => (
                <button
                  key={suit}
                  className="suit"
                  data-suit={suit}
                  aria-label={`Ask for ${suit}`}
                  onClick={() => play(eight, suit)}
                >
                  {suit}
                </button>
              ))
            : mayMove && (playable.length > 0 ? "Your turn" : "Nothing fits: draw a card")}
          {view.me < 0 && "You get the next free seat"}
        </div>
      </div>

      <p className="banner" role="status">
        {status === "live" ? problem : `Reconnecting… ${pending > 0 ? "Your move is waiting." : ""}`}
      </p>
      <div className="reactions" hidden={view.me < 0}>
        {REACTIONS.map((emoji) => (
          <button key={emoji} onClick={() => emit(emoji) && react(emoji, app.visitor)}>
            {emoji}
          </button>
        ))}
      </div>
    </main>
  );
}
