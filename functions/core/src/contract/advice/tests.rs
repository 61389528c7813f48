use serde_json::json;

use super::*;
use crate::contract::restore::Event;
use crate::text;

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
