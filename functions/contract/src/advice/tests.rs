use serde_json::json;

use super::*;
use crate::findings::Findings;
use crate::restore::Event;
use crate::{field, links, text};

const ADDRESS: &str = "https://example.com/";

fn replace() -> Fields {
    fields(&Event {
        replace: Some(true),
        ..Event::default()
    })
}

#[test]
fn a_text_keeps_its_parts_through_other_texts_and_through_json() {
    let inner = text![
        Remedy::PlanAgain(replace()),
        ", or set ",
        field!(restore.allow_attached)
    ];
    let member = "a";
    let outer = text!["member {member} has a volume. ", inner];
    let message =
        "member a has a volume. Plan again with `\"replace\": true`, or set `allow_attached`";
    let advice = json!([
        {"words": "member a has a volume. "},
        {"do": {"plan_again": {"replace": true}}},
        {"words": ", or set "},
        {"field": "allow_attached"},
    ]);
    assert_eq!(json!(outer), json!({"message": message, "advice": advice}));
    assert_eq!(
        serde_json::from_value::<Text>(json!(outer))
            .unwrap()
            .pieces(),
        outer.pieces()
    );
    assert_eq!(
        json!(Text::from("words alone")),
        json!({"message": "words alone"})
    );
}

#[test]
fn the_sentences_of_an_older_or_a_newer_stack_stay_as_they_are() {
    for advice in [json!(null), json!([{"do": "something_new"}])] {
        let text: Text =
            serde_json::from_value(json!({"message": "Send {}", "advice": advice})).unwrap();
        assert_eq!(text.pieces(), [Piece::Words("Send {}".to_owned())]);
        let steps = json!({"next_steps": ["Send {}"], "advice": [{"what": advice}]});
        assert_eq!(
            *serde_json::from_value::<Steps>(steps).unwrap(),
            [Step::new(text)]
        );
    }
}

#[test]
fn a_shell_reads_each_argument_as_it_was_meant() {
    for plain in [
        "k8s.example.com",
        "a,b",
        "Key=k8s.io/role,Value=1",
        "2026-11-23T02:00:00Z",
    ] {
        assert_eq!(quoted(plain), plain);
    }
    for other in [
        "", "a b", "it's; rm", "$(id)", "{a,b}", "~", "=ls", "a=~", "*", "a\nb", "`id`", "\"", "#",
    ] {
        assert_ne!(quoted(other), other);
        assert_eq!(shlex::split(&quoted(other)).unwrap(), [other]);
    }
}

#[test]
fn links_and_ages_stay_typed_through_other_texts_and_are_words_in_json() {
    let inner = text![Text::age("2h ago"), ": ", links::RESTORE];
    let outer = text!["lost ", inner, "."];
    let spans = [
        Span::Words("lost "),
        Span::Age("2h ago"),
        Span::Words(": "),
        Span::Link(links::RESTORE),
        Span::Words("."),
    ];
    assert_eq!(outer.spans(), spans);
    assert_eq!(
        json!(outer),
        json!({"message": "lost 2h ago: docs/restore.md."})
    );
}

#[test]
fn only_links_get_the_address_and_only_while_it_is_in_effect() {
    let text = text![
        "`docs/security.md`: see ",
        links::RESTORE,
        ". ",
        Remedy::Undo
    ];
    let words = "`docs/security.md`: see https://example.com/docs/restore.md. ";
    let message = format!("{words}Send the event under `undo`");
    let advice = json!([{"words": words}, {"do": "undo"}]);
    assert_eq!(
        with_docs_at(ADDRESS, || json!(text)),
        json!({"message": message, "advice": advice})
    );
    let steps: Steps = [Step::new(&text)].into_iter().collect();
    assert_eq!(
        with_docs_at(ADDRESS, || json!(steps)),
        json!({"next_steps": [message], "advice": [{"what": advice}]})
    );
    assert_eq!(json!(text)["message"], text.as_str());
}

#[test]
fn a_stored_reason_has_links_even_if_its_tag_has_cut_an_anchor() {
    let cut_anchor = "#etcd-man";
    let findings = Findings {
        reason: Some(format!(
            "full (docs/upgrade.md); empty (docs/restore.md{cut_anchor}"
        )),
        ..Findings::default()
    };
    assert_eq!(
        with_docs_at(ADDRESS, || json!(findings))["reason"],
        format!("full ({ADDRESS}docs/upgrade.md); empty ({ADDRESS}docs/restore.md{cut_anchor}")
    );
}

#[test]
fn a_text_can_be_cut_anywhere_and_keeps_a_link_that_still_names_its_page() {
    let text = text!["ö ", links::A_ZONE_IS_LOST, ". ", Remedy::Undo, " ö"];
    for most in 0..=text.len() {
        let words: String = text.chars().take(most).collect();
        let expected = words.replace("docs/repairs.md", "https://example.com/docs/repairs.md");
        assert_eq!(
            text.first_characters(most).with_address(ADDRESS).as_str(),
            expected
        );
    }
}

#[test]
fn a_notification_has_no_command_and_no_json_whose_quotes_its_mail_would_change() {
    let command = crate::recover::Recover {
        cluster: Some("k8s.example.com".to_owned()),
        ..Default::default()
    };
    let advice = text!["To get etcd back, ", command];
    let notified = advice.for_notification();
    assert!(advice.contains('"') && !notified.contains('"'));
    assert_eq!(notified, "To get etcd back, see the dashboard");
}
