//! Spreadsheets: one sheet for each table, with real numbers.

use rust_xlsxwriter::{Format, Workbook, XlsxError};

use super::report::{Report, ReportTable, TableCell};

/// The most characters of a cell, and of the name of a sheet.
const CELL_MAX: usize = 32_767;
const NAME_MAX: usize = 31;

pub(super) fn xlsx(report: &Report) -> Result<Vec<u8>, String> {
    let mut book = Workbook::new();
    for table in &report.tables {
        write(&mut book, table).map_err(|error| error.to_string())?;
    }
    book.save_to_buffer().map_err(|error| error.to_string())
}

fn write(book: &mut Workbook, table: &ReportTable) -> Result<(), XlsxError> {
    let bold = Format::new().set_bold();
    let sheet = book.add_worksheet();
    sheet.set_name(table.name.chars().take(NAME_MAX).collect::<String>())?;
    for (column, name) in (0..).zip(&table.columns) {
        sheet.write_string_with_format(0, column, name, &bold)?;
    }
    for (number, row) in (1..).zip(&table.rows) {
        for (column, cell) in (0..).zip(row) {
            match cell {
                // Written as texts, which are never read as formulas.
                TableCell::Text(text) => {
                    let text: String = text.chars().take(CELL_MAX).collect();
                    sheet.write_string(number, column, text)?;
                }
                TableCell::Number(value) => drop(sheet.write_number(number, column, *value)?),
                TableCell::Empty => {}
            }
        }
    }
    sheet.set_freeze_panes(1, 0)?;
    sheet.autofit();
    Ok(())
}
