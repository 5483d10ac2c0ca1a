//! The live view of `helios top`. Keys: q ends it, p pauses it, s sorts the methods by another
//! column.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

use ratatui::Frame;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Style, Stylize};
use ratatui::text::Line;
use ratatui::widgets::{Block, Paragraph, Row, Sparkline, Table};

use super::error_chain::with_causes;
use super::terminal_guard::restore_terminal_on_signal;
use super::top::{MetricsReading, ServerActivity};

/// Seconds of requests that are drawn.
const HISTORY: usize = 240;

/// Leaves the alternate screen, and shows the cursor.
const LEAVE_SCREEN: &str = "\x1b[?1049l\x1b[?25h";

/// The column that methods are sorted by.
#[derive(Clone, Copy, Default)]
enum Order {
    #[default]
    Busy,
    Calls,
    Mean,
}

/// What is on the screen.
#[derive(Default)]
struct Screen {
    activity: Option<ServerActivity>,
    requests: VecDeque<u64>,
    /// Why there is nothing new.
    problem: Option<String>,
    order: Order,
    paused: bool,
}

/// Shows what `read` gives, until a key ends it. The terminal is as before afterwards, also after a
/// panic or a signal.
pub(super) fn run(
    first: MetricsReading,
    read: impl Fn() -> anyhow::Result<MetricsReading>,
    interval: Duration,
) -> io::Result<()> {
    restore_terminal_on_signal(LEAVE_SCREEN)?;
    let mut terminal = ratatui::try_init()?;
    let (mut screen, mut before) = (Screen::default(), first);
    let ended = loop {
        if let Err(error) = terminal.draw(|frame| screen.draw(frame)) {
            break Err(error);
        }
        match screen.wait(interval) {
            Ok(true) => {}
            ended => break ended.map(drop),
        }
        if screen.paused {
            continue;
        }
        match read() {
            Ok(now) => {
                screen.show(ServerActivity::between(&before, &now));
                before = now;
            }
            Err(error) => screen.problem = Some(with_causes(&error)),
        }
    };
    ratatui::restore();
    ended
}

impl Screen {
    fn show(&mut self, activity: ServerActivity) {
        self.requests.push_back(activity.figures.first().map_or(0, |(_, rate)| *rate as u64));
        while self.requests.len() > HISTORY {
            self.requests.pop_front();
        }
        (self.activity, self.problem) = (Some(activity), None);
    }

    /// Waits for the next reading, and does what keys say. Returns whether to go on.
    fn wait(&mut self, interval: Duration) -> io::Result<bool> {
        let until = Instant::now() + interval;
        while event::poll(until.saturating_duration_since(Instant::now()))? {
            if let Event::Key(KeyEvent { code, modifiers, kind: KeyEventKind::Press, .. }) = event::read()? {
                match code {
                    KeyCode::Char('q') | KeyCode::Esc => return Ok(false),
                    KeyCode::Char('c') if modifiers.contains(KeyModifiers::CONTROL) => return Ok(false),
                    KeyCode::Char('p') => self.paused = !self.paused,
                    KeyCode::Char('s') => self.order = self.order.next(),
                    _ => {}
                }
            }
        }
        Ok(true)
    }

    fn draw(&self, frame: &mut Frame<'_>) {
        let rows = [Constraint::Length(1), Constraint::Length(6), Constraint::Length(5), Constraint::Min(4)];
        let [head, figures, requests, methods] = Layout::vertical(rows).spacing(1).areas(frame.area());
        let keys = "q quit  p pause  s sort".dim();
        match (&self.problem, &self.activity) {
            (Some(problem), _) => frame.render_widget(Line::from(problem.as_str()).red(), head),
            (None, None) => frame.render_widget(Line::from("The first figures come in a second."), head),
            (None, Some(activity)) => {
                let pause = if self.paused { "   PAUSED" } else { "" };
                let line =
                    Line::from(vec![activity.summary.as_str().bold(), pause.yellow(), "   ".into(), keys]);
                frame.render_widget(line, head);
            }
        }
        let Some(activity) = &self.activity else { return };
        Self::draw_figures(activity, frame, figures);
        let bars: Vec<u64> =
            self.requests.iter().rev().take(requests.width as usize).rev().copied().collect();
        let title = Block::new().title("requests/s".dim());
        frame.render_widget(Sparkline::default().block(title).data(&bars).style(Color::Yellow), requests);
        self.draw_methods(activity, frame, methods);
    }

    fn draw_figures(activity: &ServerActivity, frame: &mut Frame<'_>, area: Rect) {
        let text: Vec<Line<'_>> = activity
            .figures
            .chunks(2)
            .map(|pair| {
                let cells = pair.iter().flat_map(|(name, value)| {
                    [format!("{name:16}").dim(), format!("{value:>12.0}    ").into()]
                });
                Line::from_iter(cells)
            })
            .collect();
        frame.render_widget(Paragraph::new(text), area);
    }

    fn draw_methods(&self, activity: &ServerActivity, frame: &mut Frame<'_>, area: Rect) {
        let mut methods: Vec<_> = activity.methods.iter().collect();
        let key = |(_, calls, busy): &(String, f64, f64)| match self.order {
            Order::Busy => *busy,
            Order::Calls => *calls,
            Order::Mean => busy / calls,
        };
        methods.sort_by(|a, b| key(b).total_cmp(&key(a)));
        let rows = methods.into_iter().map(|(name, calls, busy)| {
            let numbers = [
                format!("{calls:.1}"),
                format!("{:.3}", 1_000.0 * busy / calls),
                format!("{:.1}", 100.0 * busy),
            ];
            Row::new(std::iter::once(name.clone()).chain(numbers))
        });
        let widths =
            [Constraint::Min(30), Constraint::Length(10), Constraint::Length(10), Constraint::Length(8)];
        let head = Row::new(["method or route", "calls/s", "mean ms", "busy %"]).style(Style::new().dim());
        frame.render_widget(Table::new(rows, widths).header(head), area);
    }
}

impl Order {
    fn next(self) -> Self {
        match self {
            Self::Busy => Self::Calls,
            Self::Calls => Self::Mean,
            Self::Mean => Self::Busy,
        }
    }
}

#[cfg(test)]
mod tests {
    use ratatui::Terminal;
    use ratatui::backend::TestBackend;

    use super::*;

    #[test]
    fn figures_and_methods_are_on_the_screen() {
        let mut terminal = Terminal::new(TestBackend::new(90, 24)).unwrap();
        let mut screen = Screen::default();
        let methods = vec![("kv:get".to_owned(), 100.0, 0.01), ("kv:scan".to_owned(), 2.0, 0.5)];
        let figures = vec![("requests/s", 102.0), ("errors/s", 0.0), ("connections", 7.0)];
        screen.show(ServerActivity { summary: "up 3 s".to_owned(), figures, methods });
        let mut shown = || {
            terminal.draw(|frame| screen.draw(frame)).unwrap();
            let text = terminal.backend().to_string();
            screen.order = screen.order.next();
            text
        };
        let text = shown();
        for part in ["up 3 s", "requests/s", "102", "connections", "7", "q quit"] {
            assert!(text.contains(part), "{part} in {text}");
        }
        assert!(text.find("kv:scan") < text.find("kv:get"), "the busiest first: {text}");
        let text = shown();
        assert!(text.find("kv:get") < text.find("kv:scan"), "the most calls first: {text}");
    }
}
