//! Files as the libraries publish them, and files that must be refused.

use super::*;

#[test]
fn files_of_public_libraries_are_read() {
    let read = |kind, text: &str| read_instance("x", kind, text);
    let qap = read(ProblemKind::Qap, "2\n\n0 3\n3 0\n\n0 5\n5 0\n").unwrap();
    assert_eq!(qap.evaluate(&[0, 1]), Ok(30.0));
    let tsp = "DIMENSION : 3\nEDGE_WEIGHT_TYPE : EUC_2D\nNODE_COORD_SECTION\n1 0 0\n2 3.0 0\n3 0 4e0\nEOF\n";
    assert_eq!(read(ProblemKind::Tsp, tsp).unwrap().evaluate(&[0, 1, 2]), Ok(12.0));
    // burma14 and att48 of TSPLIB: the first distance of each.
    let of = |kind: &str, one: &str, other: &str| {
        let text = format!(
            "DIMENSION: 3\nEDGE_WEIGHT_TYPE: {kind}\nNODE_COORD_SECTION\n1 {one}\n2 {other}\n3 {other}\nEOF\n"
        );
        read(ProblemKind::Tsp, &text).unwrap().evaluate(&[0, 1, 2])
    };
    assert_eq!(of("GEO", "16.47 96.10", "16.47 94.44"), Ok(2.0 * 153.0 + 1.0));
    assert_eq!(of("ATT", "6734 1453", "2233 10"), Ok(2.0 * 1495.0));
    for (format, numbers) in
        [("UPPER_ROW", "3 4 5"), ("LOWER_DIAG_ROW", "0 3 0 4 5 0"), ("UPPER_DIAG_ROW", "0 3 4 0 5 0")]
    {
        let text = format!(
            "DIMENSION: 3\nEDGE_WEIGHT_TYPE: EXPLICIT\nEDGE_WEIGHT_FORMAT: {format}\nEDGE_WEIGHT_SECTION\n{numbers}\nDISPLAY_DATA_SECTION\n1 2.5 3.5\nEOF\n"
        );
        assert_eq!(read(ProblemKind::Tsp, &text).unwrap().evaluate(&[0, 1, 2]), Ok(12.0), "{format}");
    }
    let dimacs = "c a triangle\np edge 3 3\ne 1 2\ne 2 3\ne 1 3\n";
    assert_eq!(read(ProblemKind::Clique, dimacs).unwrap().evaluate(&[0, 1, 2]), Ok(3.0));
    let matrix = "%%MatrixMarket matrix coordinate pattern symmetric\n% a path\n3 3 2\n2 1\n3 2\n";
    assert_eq!(read(ProblemKind::Coloring, matrix).unwrap().evaluate(&[0, 1, 0]), Ok(2.0));
}

#[test]
fn links_have_the_direction_that_the_file_gives_them() {
    for (text, directed) in [
        ("%%MatrixMarket matrix coordinate pattern General\n", true),
        ("%%MatrixMarket matrix coordinate pattern symmetric\n", false),
        ("p sp 2 1\na 1 2 7\n", true),
        ("p edge 2 1\ne 1 2\n", false),
    ] {
        assert_eq!(has_direction(text), directed, "{text}");
    }
}

#[test]
fn errors_name_the_line() {
    let error_of = |kind, text| read_instance("x", kind, text).unwrap_err().to_string();
    assert_eq!(error_of(ProblemKind::Qap, "2\n0 1\n1 zero"), "line 3: \"zero\" is not a whole number");
    assert!(error_of(ProblemKind::Qap, "2 0 1 1 0").contains("two matrices"));
    assert!(error_of(ProblemKind::Qap, "2 0 1 1 0 0 1 -2000000000 0").contains("from -1000000 to 1000000"));
    assert!(error_of(ProblemKind::Qap, "99999999").contains("its size"));
    assert!(error_of(ProblemKind::Clique, "p edge 2 1\ne 1 3").starts_with("line 2: it names a vertex"));
    assert!(error_of(ProblemKind::Clique, "e 1 2").contains("before the size"));
    assert!(error_of(ProblemKind::Tsp, "DIMENSION: 5\nEDGE_WEIGHT_TYPE: XRAY1").contains("EUC_2D"));
    let matrix = "DIMENSION: 2\nEDGE_WEIGHT_TYPE: EXPLICIT\nEDGE_WEIGHT_SECTION\n0 1\n1 zero";
    assert_eq!(error_of(ProblemKind::Tsp, matrix), "line 5: \"zero\" is not a whole number");
    assert!(error_of(ProblemKind::Table, "").contains("generated"));
}

#[test]
fn a_file_is_refused_rather_than_read_as_another_problem() {
    let places =
        |x: &str| format!("DIMENSION: 2\nEDGE_WEIGHT_TYPE: EUC_2D\nNODE_COORD_SECTION\n1 0 0\n2 {x} 0");
    let matrix = "DIMENSION: 3\nEDGE_WEIGHT_TYPE: EXPLICIT\nEDGE_WEIGHT_FORMAT: UPPER_ROW\n\
                  EDGE_WEIGHT_SECTION\n0 3 4 0 5 0";
    for (kind, text, expected) in [
        (ProblemKind::Qap, "2 30\n0 3 3 0\n0 5 5 0", "more numbers"),
        (ProblemKind::Tsp, &places("3e9"), "coordinates must be"),
        (ProblemKind::Tsp, &places("NaN"), "coordinates must be"),
        (ProblemKind::Tsp, matrix, "in the format UPPER_ROW"),
        (ProblemKind::Clique, "p edge 4 6\ne 1 2", "declares 6 edges, but has 1"),
        (ProblemKind::Clique, "%%MatrixMarket matrix coordinate pattern general\n3 3 2\n2 1", "declares 2"),
    ] {
        let error = read_instance("x", kind, text).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
    assert!(read_instance("x", ProblemKind::Clique, "p edge 3 4\ne 1 2\ne 2 3").is_ok(), "counted twice");
}
