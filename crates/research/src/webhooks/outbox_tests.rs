//! What a crash leaves in the outbox. No relay runs here unless a test calls it.

use super::*;
use crate::NewHypothesis;
use crate::test_workspace::open;

async fn add_webhook(research: &Research) -> RecordId<Webhook> {
    research.webhooks.create(&Actor::default(), "https://example.com".into(), Vec::new()).await.unwrap().id
}

async fn add_hypothesis(research: &Research) {
    let stated = NewHypothesis::new("Something secret holds", "ml");
    research.hypotheses.create(&Actor::default(), stated).await.unwrap();
}

fn stored(research: &Research, prefix: &str) -> Vec<(Vec<u8>, Value)> {
    let view = research.webhooks.records.view();
    view.prefix(prefix.as_bytes()).map(|(key, entry)| (key.to_vec(), entry.value.clone())).collect()
}

#[tokio::test]
async fn events_are_stored_only_for_webhooks_and_encrypted() {
    let (_dir, research) = open();
    add_hypothesis(&research).await;
    add_webhook(&research).await;
    add_hypothesis(&research).await;
    let [(_, entry)] = &stored(&research, "research:outbox:")[..] else { panic!("expected one entry") };
    assert!(!String::from_utf8_lossy(entry.as_bytes()).contains("secret"));
}

#[tokio::test]
async fn an_entry_that_is_relayed_again_has_one_delivery_for_each_webhook() {
    let (_dir, research) = open();
    let webhooks = [add_webhook(&research).await, add_webhook(&research).await];
    add_hypothesis(&research).await;
    let (key, entry) = stored(&research, "research:outbox:").remove(0);
    assert_eq!(research.relay_batch().await.unwrap(), 1);
    let keys = stored(&research, "").len();
    // As after a crash before its deletion.
    research.webhooks.records.write(vec![Command::set(key, entry)]).await.unwrap();
    assert_eq!(research.relay_batch().await.unwrap(), 1);
    assert_eq!(stored(&research, "").len(), keys, "no more jobs");
    let [one, other] =
        webhooks.map(|id| research.webhooks.deliveries(&Actor::default(), id, (0, 9)).unwrap().0);
    assert_eq!((one.len(), other.len()), (1, 1));
    assert_ne!(one[0].id, other[0].id);
}

#[tokio::test]
async fn an_entry_from_before_the_first_key_is_encrypted_too() {
    let (_dir, research) = open();
    add_webhook(&research).await;
    let plain = RecordStore { cipher: None, ..research.webhooks.records.clone() };
    let event = ResearchEvent::new("hypothesis.created", json!("secret"), None);
    plain.write(Vec::from_iter(put(&plain, &event))).await.unwrap();
    let is_readable = || stored(&research, "research:outbox:")[0].1.as_bytes().starts_with(b"{");
    assert!(is_readable());
    research.clone().rotate_keys().await;
    assert!(!is_readable());
}

#[tokio::test]
async fn a_webhook_stores_each_kind_of_event_once() {
    let (_dir, research) = open();
    let (url, events) = ("https://example.com".to_owned(), vec!["project.deleted".to_owned(); 3]);
    let webhook = research.webhooks.create(&Actor::default(), url, events).await.unwrap();
    assert_eq!(webhook.events, ["project.deleted"]);
}

#[tokio::test]
async fn a_user_who_outruns_the_relay_is_refused_and_others_are_not() {
    let (_dir, research) = open();
    add_webhook(&research).await;
    let state = async |name: &str| {
        let actor = Actor { subject: Some(name.to_owned()), ..Actor::default() };
        research.hypotheses.create(&actor, NewHypothesis::new("Something else holds", "ml")).await
    };
    let stated = join_all((0..OWN_MAX + 9).map(|_| state("ann"))).await;
    assert_eq!(stated.iter().filter(|it| matches!(it, Err(ResearchError::Full(_)))).count(), 9);
    state("bob").await.unwrap();
    research.relay_batch().await.unwrap();
    state("ann").await.unwrap();
    while research.relay_batch().await.unwrap() > 0 {}
    assert!(stored(&research, "research:outbox").is_empty());
}

#[tokio::test]
async fn a_page_of_large_deliveries_is_refused_before_it_is_read() {
    let (_dir, research) = open();
    let (webhooks, id) = (&research.webhooks, add_webhook(&research).await);
    let webhook = webhooks.all(&webhooks.records.view()).remove(0);
    for _ in 0..4 {
        webhooks
            .enqueue(&webhook, RecordId::generate(), (String::new(), "a".repeat(4 << 20)), true)
            .await
            .unwrap();
    }
    assert_eq!(webhooks.deliveries(&Actor::default(), id, (0, 1)).unwrap().1, 4);
    assert!(webhooks.deliveries(&Actor::default(), id, (0, 4)).is_err());
}

#[tokio::test]
async fn the_delivery_says_why_a_queued_call_was_not_sent() {
    let (_dir, research) = open();
    let (webhooks, id) = (&research.webhooks, add_webhook(&research).await);
    add_hypothesis(&research).await;
    research.relay_batch().await.unwrap();
    webhooks.update(&Actor::default(), id, (Some(false), false)).await.unwrap();
    let queue = webhooks.queue.clone().unwrap();
    tokio::spawn(queue.clone().run_maintenance());
    let worker = jobs::WorkerOptions {
        worker: "w".to_owned(),
        types: Vec::new(),
        concurrency: 1,
        grace: Default::default(),
    };
    let handler = webhooks.clone();
    let work = move |context| {
        let handler = handler.clone();
        async move { handler.work(context).await }
    };
    tokio::spawn(jobs::run_worker(queue.clone(), worker, Default::default(), work));
    let begin = std::time::Instant::now();
    while queue.totals().done == 0 {
        assert!(begin.elapsed() < Duration::from_secs(60), "the job ends");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let delivery = webhooks.deliveries(&Actor::default(), id, (0, 9)).unwrap().0.remove(0);
    assert_eq!(
        (delivery.attempts, delivery.error.as_deref()),
        (0, Some("not sent: the webhook is disabled"))
    );
}
